using KvStore.Node.Tests.StateMachine.Transactions;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Expiry;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Protos.Commands;
using static KvStore.Node.Tests.StateMachine.GroupHarness;

namespace KvStore.Node.Tests.StateMachine.CrossRange;

/// <summary>
/// Tests that the expiry of a lease or TTL does not change a key that a prepared transaction has locked, and never
/// makes the transaction's Finish step fail.
/// </summary>
public sealed class LockedKeyLifetimeTests : IDisposable
{
    private static readonly GroupCommand Advance = new() { AdvanceLeases = new AdvanceLeases() };
    private static readonly GroupCommand Expire = new() { ExpireKeys = new ExpireKeys { KeysMax = 10 } };

    private readonly GroupSet _set = GroupSet.OfTwo();

    private GroupHarness Participant => _set[2];

    public void Dispose() => _set.Dispose();

    [Fact]
    public void A_key_whose_lease_is_revoked_after_prepare_is_written_and_then_collected()
    {
        var lease = Grant();
        var attempt = _set.Begin(Txn.Of(Txn.Put("a", "1"), LeasedPut("z", lease)));
        attempt.Prepare(0);
        var prepare = attempt.Steps.Prepare(1, 0);
        attempt.Prepare(1, prepare);
        Revoke(lease);
        attempt.Apply(1, prepare);
        Restart();
        attempt.Finish(attempt.Decide());
        Assert.Equal("1", _set.Get("z"));
        Assert.True(Participant.Machine.Leases.Agenda.IsCollecting);
        _set.Apply(2, Advance);
        Assert.Null(_set.Get("z"));
        Assert.Equal((0, 0), (Participant.Machine.Leases.Count, Participant.Machine.Leases.ReservedBytes));
    }

    [Fact]
    public void An_unknown_lease_refuses_only_the_branch_that_names_it()
    {
        Transaction PutIf(bool exists) => Txn.If(Txn.Exists("z", exists), [LeasedPut("a", 99)], [Txn.Put("a", "2")]);
        Assert.Equal(CommandStatus.LeaseNotFound, _set.Commit(PutIf(exists: false)).Status);
        Assert.Equal(CommandStatus.Ok, _set.Commit(PutIf(exists: true)).Status);
        Assert.Equal("2", _set.Get("a"));
    }

    [Fact]
    public void Prepare_reserves_room_in_the_lease_table()
    {
        var lease = Grant(tableBytesMax: (ulong)(LeaseLimits.LeaseBytes + LeaseLimits.KeyBytes + 1));
        var attempt = _set.Prepare(Txn.Of(Txn.Put("a", "1"), LeasedPut("z", lease)));
        Restart();
        var other = _set.Write("y", Txn.Command(Txn.Of(LeasedPut("y", lease))));
        Assert.Equal(CommandStatus.ResourceExhausted, other.Status);
        attempt.Finish(attempt.Decide());
        Assert.Equal("1", _set.Get("z"));
    }

    [Fact]
    public void Collection_skips_a_locked_key_and_rests_until_it_is_released()
    {
        var lease = Grant();
        _set.Commit(Txn.Of(LeasedPut("x", lease), LeasedPut("y", lease)));
        var attempt = _set.Prepare(Txn.Of(Txn.Put("a", "1"), Txn.Get("x")));
        Revoke(lease);
        Assert.Equal(("1", null), (_set.Get("x"), _set.Get("y")));
        Assert.False(Participant.Machine.Leases.Agenda.IsCollecting);
        attempt.Finish(attempt.Decide());
        Assert.True(Participant.Machine.Leases.Agenda.IsCollecting);
        _set.Apply(2, Advance);
        Assert.Null(_set.Get("x"));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Expiry_skips_a_locked_key_and_rests_until_it_is_released(bool restarts)
    {
        foreach (var (key, ttl) in new[] { ("w", 1UL), ("x", 2UL), ("y", 3UL), ("z", 5UL) })
            _set.Write(key, new Command { Put = new Put { Key = Bytes(key), Value = Bytes("1"), TtlMs = ttl } });
        var attempt = _set.Prepare(Txn.Of(Txn.Put("a", "1"), Txn.Get("x"), Txn.Put("y", "kept")));
        Participant.Time = 4000;
        Assert.Equal(new CommandResult(CommandStatus.Ok, default, Number: 1), _set.Apply(2, Expire));
        Assert.Equal(5000UL, Participant.Machine.Expiries.NextDeadline);
        if (restarts) Restart();
        Participant.Time = 5000;
        Assert.Equal(new CommandResult(CommandStatus.Ok, default, Number: 1), _set.Apply(2, Expire));
        Assert.Equal(KeyTtl.Never, Participant.Machine.Expiries.NextDeadline);
        attempt.Finish(attempt.Decide());
        Assert.Equal(2000UL, Participant.Machine.Expiries.NextDeadline);
        _set.Apply(2, Expire);
        Assert.Equal((null, "kept"), (_set.Get("x"), _set.Get("y")));
    }

    [Fact]
    public void Keys_that_pass_from_one_transaction_straight_to_the_next_still_end()
    {
        var lease = Grant();
        _set.Commit(Txn.Of(LeasedPut("x", lease)));
        _set.Write("y", new Command { Put = new Put { Key = Bytes("y"), Value = Bytes("1"), TtlMs = 1 } });
        var reads = Txn.Of(Txn.Get("a"), Txn.GetAll("x", "z"));
        var first = _set.Prepare(reads);
        Participant.Time = 1000;
        Revoke(lease);
        _set.Apply(2, Expire);
        first.Finish(first.Decide());
        Assert.Empty(_set.Commit(reads).Response().Results[1].Get.Kvs);
    }

    private static TransactionOperation LeasedPut(string key, ulong lease) =>
        new() { Put = new TransactionPut { Key = Bytes(key), Value = Bytes("1"), Lease = lease } };

    private ulong Grant(ulong tableBytesMax = 0) => (ulong)_set.Apply(2,
        new GroupCommand { GrantLease = new() { TimeToLiveUs = 1_000_000, TableBytesMax = tableBytesMax } }).Number;

    private void Revoke(ulong lease) =>
        Assert.True(_set.Apply(2, new GroupCommand { RevokeLease = new RevokeLease { Lease = lease } }).Flag);

    private void Restart()
    {
        Participant.Checkpoint();
        Participant.CrashAndRecover();
    }
}
