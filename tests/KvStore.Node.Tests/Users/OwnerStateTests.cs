using KvStore.Node.Tests.StateMachine;
using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Sessions;

namespace KvStore.Node.Tests.Users;

public sealed class OwnerStateTests
{
    [Fact]
    public void Leases_and_client_sessions_are_their_users_after_a_checkpoint()
    {
        const uint user = 7;
        using var group = GroupHarness.WithRange(out _);
        var made = group.Apply(new GroupCommand { GrantLease = new() { TimeToLiveUs = 1_000_000, Granter = user } },
            new GroupCommand { OpenSession = new() { TimeToLiveUs = 1_000_000, User = user } });
        group.Checkpoint();
        group.CrashAndRecover();
        Assert.Equal(user, group.Machine.Leases.Find(new LeaseId((ulong)made[0].Number))!.Granter);
        Assert.Equal((CommandStatus.Ok, CommandStatus.SessionExpired), (PutAs(user), PutAs(user + 1)));

        CommandStatus PutAs(uint id) =>
            group.Apply(SessionId.Of(new GroupId(1), (ulong)made[1].Number, id), 1, GroupHarness.Put("a", "1")).Status;
    }
}
