using KvStore.Node.Tests.StateMachine;
using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.CrossRange;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Users;

namespace KvStore.Node.Tests.Users;

/// <summary>
/// Applies generated changes of users, identities and sign-outs to two replicas of the meta group, one of which crashes
/// and installs snapshots. A session must end exactly when its user signs out.
/// </summary>
public sealed class GeneratedSignOutTests : IDisposable
{
    private const int Steps = 200, Names = 4;
    private const string Issuer = "sso";

    private readonly GroupHarness _steady = new(GroupId.Meta.Value) { Version = 10 };
    private readonly GroupHarness _crashing = new(GroupId.Meta.Value);
    private readonly List<(uint UserId, ulong Revision)> _open = [], _ended = [];

    private UserTable Users => _steady.Machine.Users;

    private List<uint> ExistingIds =>
        [.. Users.State.Users.Select(user => user.Id), .. Users.State.Identities.Select(identity => identity.Id)];

    public void Dispose()
    {
        _steady.Dispose();
        _crashing.Dispose();
    }

    [Theory]
    [InlineData(1), InlineData(2), InlineData(3)]
    public void A_session_ends_only_with_a_later_sign_out_of_its_user_on_every_replica(int seed)
    {
        var random = new Random(seed);
        var endedChecks = 0;
        Apply(new ChangeUsers { Issuers = { new IssuerRecord { Name = Issuer } } });

        for (var step = 0; step < Steps; step++)
        {
            if (random.Next(3) == 0) SignOut(random);
            else Assert.Equal(CommandStatus.Ok, Apply(OtherChange(random)));
            if (ExistingIds is [_, ..] ids) _open.Add((ids[random.Next(ids.Count)], Users.State.Revision));
            Disturb(random);

            AssertSessions(_crashing.Machine.Users);
            Assert.Equal(_steady.Machine.Hash, _crashing.Machine.Hash);
            endedChecks += _ended.Count;
        }

        Assert.NotEqual(0, endedChecks);
        Assert.Equal(_steady.Machine.CaptureState(), _crashing.Machine.CaptureState(), MessageEquality.Exact);
    }

    /// <summary>A replica of the previous release does not know the field, and applies an empty change.</summary>
    [Fact]
    public void Below_its_cluster_version_a_sign_out_is_not_stored()
    {
        _steady.Version = 9;
        Apply(new ChangeUsers { Users = { new UserRecord { Name = "ann" } } });

        Assert.Equal(CommandStatus.Mismatch, Apply(new ChangeUsers { SignedOutUser = 1 }));
        Assert.Equal(CommandStatus.Ok, Apply(new ChangeUsers { SignedOutUser = 1, Revision = 1 }));

        Assert.Empty(Users.State.SignOuts);
    }

    /// <summary>The id may be that of a deleted user or of no user, and the revision is arbitrary.</summary>
    private void SignOut(Random random)
    {
        var id = (uint)Math.Max(1, (int)Users.State.LastUserId + 1 - random.Next(2 * Names));
        var expected = ExistingIds.Contains(id) ? CommandStatus.Ok : CommandStatus.Mismatch;

        Assert.Equal(expected, Apply(new ChangeUsers { SignedOutUser = id, Revision = (ulong)random.Next(Steps) }));

        _ended.AddRange(_open.Where(session => session.UserId == id));
        _open.RemoveAll(session => session.UserId == id);
        if (expected == CommandStatus.Ok)
            Assert.Empty(Users.State.SignOuts.Select(signOut => signOut.UserId).Except(ExistingIds));
    }

    private ChangeUsers OtherChange(Random random)
    {
        var name = $"user-{random.Next(Names)}";
        var change = new ChangeUsers { Revision = Users.State.Revision };
        switch (random.Next(8))
        {
            case < 3: change.Users.Add(new UserRecord { Name = name }); break;
            case < 5: change.Identity = new IdentityRecord { Name = ExternalIdentities.NameOf(Issuer, name) }; break;
            case 5: change.DeletedUsers.Add(name); break;
            case 6: change.Revocations = new RevocationList { Revision = Users.Revocations.Revision + 1 }; break;
            // Another URL takes the ids from the issuer's identities.
            default: change.Issuers.Add(new IssuerRecord { Name = Issuer, Url = $"{random.Next(2)}" }); break;
        }

        return change;
    }

    private void Disturb(Random random)
    {
        if (random.Next(10) == 0) _crashing.Checkpoint();
        if (random.Next(20) == 0) _crashing.InstallOwnSnapshot();
        if (random.Next(10) == 0) _crashing.CrashAndRecover();
    }

    private void AssertSessions(UserTable users)
    {
        // The session of a deleted user has ended for good, because its id is never used again.
        var existing = ExistingIds;
        _open.RemoveAll(session => !existing.Contains(session.UserId));
        _ended.RemoveAll(session => !existing.Contains(session.UserId));

        Assert.DoesNotContain(_open, session => users.HasSignedOutSince(session.UserId, session.Revision));
        Assert.DoesNotContain(_ended, session => !users.HasSignedOutSince(session.UserId, session.Revision));
        Assert.Distinct(users.State.SignOuts.Select(signOut => signOut.UserId));
    }

    private CommandStatus Apply(ChangeUsers change)
    {
        var result = _steady.Apply(new GroupCommand { ChangeUsers = change }).Single();
        _crashing.Apply(_steady.Log[^1]);
        return result.Status;
    }
}
