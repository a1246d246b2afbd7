using KvStore.Node.Tests.StateMachine;
using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Tests.Leases;

/// <summary>
/// Tests, command by command, the protocol for attaching keys to a lease of another group. Group 2 owns the lease, and
/// group 1 stores the keys.
/// </summary>
public sealed class ForeignLeaseTests : IDisposable
{
    private const ulong Second = 1_000_000;
    private readonly GroupHarness _owner = new(2);
    private readonly GroupHarness _user = GroupHarness.WithRange(out _);

    public void Dispose()
    {
        _owner.Dispose();
        _user.Dispose();
    }

    [Fact]
    public void A_key_is_attached_once_the_owner_has_registered_the_group_and_deleted_before_the_lease_is_forgotten()
    {
        var lease = Grant();
        Assert.Equal(CommandStatus.LeaseNotFound, Put("a", lease).Status);
        var ticket = Announce(lease);
        Assert.Equal(CommandStatus.LeaseNotFound, Put("a", lease).Status);
        Assert.Equal(CommandStatus.Ok, Register(lease).Status);
        Assert.True(Confirm(lease, ticket).Flag);
        Assert.Equal(CommandStatus.Ok, Put("a", lease).Status);

        _owner.Time = 10 * Second;
        Advance(_owner);
        Assert.Equal(lease, _owner.Machine.Leases.Agenda.Releases.Single().Leases.Single());
        Assert.Equal(new GroupId(1), _owner.Machine.Leases.Agenda.Releases.Single().User);
        Assert.Equal("v", _user.Get("a"));
        Assert.True(EndHere(lease).Flag);
        Assert.Null(_user.Get("a"));
        Assert.NotNull(_owner.Machine.Leases.Find(lease));
        Assert.True(Release(lease).Flag);
        Assert.Null(_owner.Machine.Leases.Find(lease));
        Assert.Equal((0, 0L, 0, 0L),
            (_owner.Machine.Leases.Count, _owner.Machine.Leases.Bytes, _user.Machine.Leases.Count,
                _user.Machine.Leases.Bytes));
    }

    [Fact]
    public void Every_step_may_come_twice()
    {
        var lease = Grant();
        var ticket = Announce(lease);
        Assert.Equal(ticket, Announce(lease));
        Register(lease);
        Assert.Equal(CommandStatus.Ok, Register(lease).Status);
        Confirm(lease, ticket);
        Assert.True(Confirm(lease, ticket).Flag);
        Put("a", lease);
        _owner.Apply(new GroupCommand { RevokeLease = new RevokeLease { Lease = lease.Value } });
        EndHere(lease);
        Assert.True(EndHere(lease).Flag);
        Release(lease);
        Assert.Equal(CommandStatus.Ok, Release(lease).Status);
    }

    [Fact]
    public void The_owner_registers_nobody_once_the_lease_has_ended()
    {
        var lease = Grant();
        Announce(lease);
        _owner.Time = 10 * Second;
        Assert.Equal(CommandStatus.LeaseNotFound, Register(lease).Status);
    }

    [Fact]
    public void A_confirmation_that_comes_after_the_end_meets_no_later_announcement()
    {
        var lease = Grant();
        var ticket = Announce(lease);
        Register(lease);
        _owner.Time = 10 * Second;
        Advance(_owner);
        // Group 1 learns that the lease has expired before ConfirmLease arrives. It then announces the lease again for
        // another caller, and must still reject the old ticket.
        EndHere(lease);
        Release(lease);
        Assert.False(Confirm(lease, ticket).Flag);
        Assert.NotEqual(ticket, Announce(lease));
        Assert.False(Confirm(lease, ticket).Flag);
        Assert.Equal(CommandStatus.LeaseNotFound, Put("a", lease).Status);
    }

    [Fact]
    public void An_announcement_that_nobody_confirms_is_forgotten()
    {
        var lease = Grant();
        var ticket = Announce(lease);
        _user.Time = LeaseLimits.PendingMicroseconds;
        Assert.Equal(_user.Time, _user.Machine.Leases.Agenda.NextDeadline);
        Advance(_user);
        Assert.Equal(0, _user.Machine.Leases.Count);
        Assert.False(Confirm(lease, ticket).Flag);
    }

    [Fact]
    public void Another_groups_lease_is_neither_kept_alive_nor_revoked_nor_released_by_its_users_here()
    {
        var lease = Grant();
        Confirm(lease, AnnounceAndRegister(lease));
        Assert.False(
            _user.Apply(new GroupCommand { KeepLeasesAlive = new KeepLeasesAlive { Leases = { lease.Value } } })
                .Single().Flag);
        Assert.Equal(CommandStatus.LeaseNotFound,
            _user.Apply(new GroupCommand { RevokeLease = new RevokeLease { Lease = lease.Value } }).Single().Status);
        // While the lease is alive, its owner refuses to release a group that has keys attached to it.
        Assert.False(Release(lease).Flag);
        _user.Time = 1_000_000 * Second;
        Advance(_user);
        Assert.Equal(CommandStatus.Ok, Put("a", lease).Status);
    }

    [Fact]
    public void What_is_known_of_other_groups_leases_comes_back_after_a_crash_and_from_a_checkpoint()
    {
        var (confirmed, announced, ending) = (Grant(), Grant(), Grant());
        Confirm(confirmed, AnnounceAndRegister(confirmed));
        Confirm(ending, AnnounceAndRegister(ending));
        Put("a", confirmed);
        foreach (var i in Enumerable.Range(0, LeaseLimits.EndsPerEntryMax + 1)) Put($"b{i}", ending);
        Assert.False(EndHere(ending).Flag);
        var ticket = Announce(announced);
        _user.Checkpoint();
        _owner.Checkpoint();
        var hash = _user.Machine.Hash;
        _user.CrashAndRecover();
        _owner.CrashAndRecover();
        Assert.Equal(hash, _user.Machine.Hash);
        Assert.Equal(CommandStatus.LeaseNotFound, Put("c", ending).Status);
        Assert.True(EndHere(ending).Flag);
        Assert.Equal(1, _user.Store.Keys);
        Register(announced);
        Assert.True(Confirm(announced, ticket).Flag);
        _owner.Time = 10 * Second;
        Advance(_owner);
        Assert.Equal(3, _owner.Machine.Leases.Agenda.Releases.Single().Leases.Count);
        Assert.True(EndHere(confirmed).Flag);
        Assert.Null(_user.Get("a"));
    }

    private LeaseId Grant() =>
        new((ulong)_owner.Apply(new GroupCommand { GrantLease = new GrantLease { TimeToLiveUs = 10 * Second } })
            .Single().Number);

    private ulong AnnounceAndRegister(LeaseId lease)
    {
        var ticket = Announce(lease);
        Register(lease);
        return ticket;
    }

    private ulong Announce(LeaseId lease)
    {
        var result =
            _user.Apply(new GroupCommand { AnnounceLease = new AnnounceLease { Lease = lease.Value } }).Single();
        Assert.Equal(CommandStatus.Ok, result.Status);
        return (ulong)result.Number;
    }

    private CommandResult Register(LeaseId lease) =>
        _owner.Apply(new GroupCommand { RegisterLeaseUser = new RegisterLeaseUser { Lease = lease.Value, Group = 1 } })
            .Single();

    private CommandResult Confirm(LeaseId lease, ulong ticket) =>
        _user.Apply(new GroupCommand { ConfirmLease = new ConfirmLease { Lease = lease.Value, Ticket = ticket } })
            .Single();

    private CommandResult EndHere(LeaseId lease) =>
        _user.Apply(new GroupCommand { EndLeases = new EndLeases { Leases = { lease.Value } } }).Single();

    private CommandResult Release(LeaseId lease) =>
        _owner.Apply(new GroupCommand { ReleaseLeases = new ReleaseLeases { Leases = { lease.Value }, Group = 1 } })
            .Single();

    private static void Advance(GroupHarness group) =>
        group.Apply(new GroupCommand { AdvanceLeases = new AdvanceLeases() });

    private CommandResult Put(string key, LeaseId lease) =>
        _user.Apply(
            new Command
            {
                Put = new Put { Key = GroupHarness.Bytes(key), Value = GroupHarness.Bytes("v"), Lease = lease.Value },
            });
}
