using KvStore.Node.Tests.StateMachine.CrossRange;
using KvStore.Node.Tests.StateMachine.HandOffs;
using KvStore.Node.Tests.StateMachine.Transactions;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Refusals;
using static KvStore.Node.Tests.StateMachine.GroupHarness;

namespace KvStore.Node.Tests.Leases;

/// <summary>
/// Tests, command by command, that a shared lease closes in every group before it ends. Group 1 owns the lease and the
/// key "a", and groups 2 and 3 own the keys "n" and "x".
/// </summary>
public sealed class ClosingLeaseTests : IDisposable
{
    private const ulong Second = 1_000_000;
    private readonly GroupSet _set = new(("", 1), ("n", 2), ("x", 3));
    private readonly ulong _lease;

    public ClosingLeaseTests()
    {
        foreach (var group in _set.Groups) group.Version = 8;
        _lease = Grant(Second);
    }

    public void Dispose() => _set.Dispose();

    [Fact]
    public void A_lease_that_one_group_uses_ends_in_one_entry()
    {
        Put("a");
        Assert.Equal(CommandStatus.Ok, Revoke());
        Assert.Null(_set.Get("a"));
    }

    [Theory, InlineData(false), InlineData(true)]
    public void No_group_reveals_the_end_until_the_last_has_closed_the_lease(bool expires)
    {
        Register(2, 3);
        foreach (var key in new[] { "a", "n", "x" }) Assert.Equal(CommandStatus.Ok, Put(key).Status);
        if (expires) _set[1].Time = Second;
        else Assert.Equal(CommandStatus.LeaseClosing, Revoke());
        AssertClosingIn("a");
        _set.Apply(1, new() { AdvanceLeases = new() });
        CloseIn(2);
        foreach (var group in _set.Groups) group.InstallOwnSnapshot();

        AssertClosingIn("a", "n");
        Assert.Equal([_lease], Renew().Closing);
        Assert.Equal(CommandStatus.LeaseClosing, Revoke());
        Assert.Empty(_set[1].Machine.Leases.Agenda.Releases);
        Assert.Equal(CommandStatus.Ok, Put("x").Status);

        CloseIn(3);
        AssertClosingIn("n", "x");
        Assert.Null(_set.Get("a"));
        Assert.Equal([_lease], Renew().Ended);
        Assert.Equal((CommandStatus.LeaseNotFound, CommandStatus.LeaseNotFound), (Revoke(), Put("a").Status));
        Assert.Equal(2, _set[1].Machine.Leases.Agenda.Releases.Count);
    }

    [Theory, InlineData(7U, CommandStatus.Ok), InlineData(8U, CommandStatus.LeaseClosing)]
    public void Leases_close_once_any_entry_has_named_cluster_version_8(uint newest, CommandStatus expected)
    {
        using var owner = new StateMachine.GroupHarness { Version = newest };
        var lease = owner.Apply(new GroupCommand { GrantLease = new() { TimeToLiveUs = Second } })[0].Id;
        owner.Apply(new GroupCommand { RegisterLeaseUser = new() { Lease = lease, Group = 2 } });
        owner.InstallOwnSnapshot();
        owner.Version = 7;
        Assert.Equal(expected, owner.Apply(new GroupCommand { RevokeLease = new() { Lease = lease } })[0].Status);
    }

    [Fact]
    public void A_group_that_registers_late_is_closed_from_the_start()
    {
        Register(2);
        Revoke();
        Register(3);
        Assert.Equal(RefusalCode.LeaseClosing, Put("x").ReadRefusal()?.Code);
        CloseIn(2);
        Assert.Equal([2UL, 3UL], _set[1].Machine.Leases.Agenda.Releases.Select(notice => notice.User.Value));
    }

    [Fact]
    public void A_late_confirmation_does_not_open_a_closed_group()
    {
        var ticket = _set.Apply(2, new() { AnnounceLease = new() { Lease = _lease } }).Ticket;
        _set.Apply(1, new() { RegisterLeaseUser = new() { Lease = _lease, Group = 2 } });
        Register(3);
        var confirmed = _set.Apply(3, new() { AnnounceLease = new() { Lease = _lease } }).Ticket;
        Revoke();
        CloseIn(2);
        CloseIn(3);
        _set.Apply(2, new() { ConfirmLease = new() { Lease = _lease, Ticket = ticket } });
        _set.Apply(3, new() { ConfirmLease = new() { Lease = _lease, Ticket = confirmed } });
        Assert.DoesNotContain(CommandStatus.Ok, new[] { Put("n").Status, Put("x").Status });
    }

    [Theory, InlineData("a", "n"), InlineData("n", "a")]
    public void A_lease_ends_only_after_its_prepared_puts(string leased, string plain)
    {
        if (leased == "n") Register(2);
        var put = new TransactionOperation { Put = new() { Key = Bytes(leased), Value = Bytes("v"), Lease = _lease } };
        var attempt = _set.Prepare(Txn.Of(put, Txn.Put(plain, "v")));
        Revoke();
        if (leased == "n") CloseIn(2);
        Assert.Equal([_lease], Renew().Closing);
        attempt.Finish(attempt.Decide());
        if (leased == "n") CloseIn(2);
        Assert.Equal([_lease], Renew().Ended);
    }

    [Fact]
    public void A_lock_does_not_pass_a_closing_holder_or_waiter()
    {
        _set.Apply(1, CreateRange(range: 9, start: "", end: "", keyspace: KeyspaceId.System.Value));
        var (other, next) = (Grant(9 * Second), Grant(9 * Second));
        Register(2);
        Acquire("held", _lease);
        var token = Acquire("awaited", other).Token;
        Acquire("awaited", _lease);
        foreach (var name in new[] { "held", "awaited" }) Acquire(name, next);
        Revoke();
        _set.Apply(1, new() { ReleaseLock = new() { Lock = "awaited", Token = token } });

        Assert.Equal((false, false), (Acquire("held", next).IsGranted, Acquire("awaited", next).IsGranted));
        Assert.Equal(CommandStatus.LeaseClosing, Acquire("free", _lease).Status);
        CloseIn(2);
        Assert.Equal((true, true), (Acquire("held", next).IsGranted, Acquire("awaited", next).IsGranted));

        CommandResult Acquire(string name, ulong lease) =>
            _set.Apply(1, new() { AcquireLock = new() { Lock = name, Lease = lease } });
    }

    [Fact]
    public void An_owner_that_has_lost_the_revocation_learns_of_it_from_a_closed_group()
    {
        Register(2);
        _set.Apply(2, new() { CloseLeases = new() { Leases = { _lease } } });
        _set.Apply(2, new() { Reconcile = new() { Recheck = new() } });
        var batch = Assert.Single(_set[2].Machine.Reconciliation.Unverified);
        var register = new RegisterLeases { Group = 2, Leases = { batch.Leases }, Closing = { batch.Closing } };
        _set.Apply(1, new() { Reconcile = new() { RegisterLeases = register } });
        CloseIn(2);
        Assert.Equal([_lease], Renew().Ended);
    }

    [Fact]
    public void A_key_that_moves_while_its_lease_is_closing_arrives_and_the_target_refuses_puts()
    {
        using var cluster = new HandOffHarness(version: 8);
        var lease = cluster.Apply(1, new() { GrantLease = new() { TimeToLiveUs = Second } }).Id;
        Command LeasedPut() => new() { Put = new Put { Key = Bytes("a"), Lease = lease } };
        cluster.Write("a", LeasedPut());
        cluster.Move("a", 2);
        cluster.Apply(1, new() { RevokeLease = new() { Lease = lease } });
        cluster.Move("a", 3);
        Assert.Equal((3UL, lease), (cluster.RangeOf("a").Group.Value, cluster.Get("a")?.Lease));
        Assert.Equal(RefusalCode.LeaseClosing, cluster.Write("a", LeasedPut()).ReadRefusal()?.Code);
    }

    private ulong Grant(ulong timeToLive) =>
        _set.Apply(1, new() { GrantLease = new() { TimeToLiveUs = timeToLive } }).Id;

    private CommandStatus Revoke() => _set.Apply(1, new() { RevokeLease = new() { Lease = _lease } }).Status;

    private UnusableLeases Renew() => UnusableLeases.Parser.ParseFrom(
        _set.Apply(1, new() { KeepLeasesAlive = new() { Leases = { _lease } } }).Response);

    private CommandResult Put(string key) =>
        _set.Write(key, new Command { Put = new Put { Key = Bytes(key), Value = Bytes("v"), Lease = _lease } });

    private void Register(params ulong[] users)
    {
        foreach (var user in users)
        {
            var ticket = _set.Apply(user, new() { AnnounceLease = new() { Lease = _lease } }).Ticket;
            var closing = _set.Apply(1, new() { RegisterLeaseUser = new() { Lease = _lease, Group = user } })
                .IsLeaseClosing;
            _set.Apply(user, new() { ConfirmLease = new() { Lease = _lease, Ticket = ticket, Closing = closing } });
        }
    }

    /// <summary>Does what the owner's leader does for a group that has yet to close the lease.</summary>
    private void CloseIn(ulong user)
    {
        var notice = _set[1].Machine.Leases.Agenda.Closures.Single(each => each.User == new GroupId(user));
        Assert.Equal([new LeaseId(_lease)], notice.Leases);
        var closed = CloseLeases.Parser.ParseFrom(
            _set.Apply(user, new() { CloseLeases = new() { Leases = { _lease } } }).Response);
        _set.Apply(1, new() { ConfirmClosedLeases = new() { Leases = { closed.Leases }, Group = user } });
    }

    /// <summary>Asserts that the keys exist, and that every kind of put gets a refusal which is not final.</summary>
    private void AssertClosingIn(params string[] keys)
    {
        foreach (var key in keys)
        {
            Assert.Equal("v", _set.Get(key));
            CommandResult Transact(TransactionPut put) =>
                _set.Write(key, new Command { Transaction = Txn.Of(new TransactionOperation { Put = put }) });
            CommandResult[] results =
            [
                Put(key), Transact(new() { Key = Bytes(key), Lease = _lease }),
                Transact(new() { Key = Bytes(key), KeepLease = true }),
            ];
            Assert.All(results, result =>
                Assert.Equal((false, RefusalCode.LeaseClosing), (result.IsFinal, result.ReadRefusal()?.Cause)));
        }
    }
}
