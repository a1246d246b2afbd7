using KvStore.Node.Tests.StateMachine;
using KvStore.Node.Tests.StateMachine.Transactions;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Expiry;
using KvStore.StateMachine.Protos.Commands;
using static KvStore.Node.Tests.StateMachine.GroupHarness;

namespace KvStore.Node.Tests.Expiry;

public sealed class KeyTtlApplyTests : IDisposable
{
    private readonly GroupHarness _group = WithRange(out _);

    public void Dispose() => _group.Dispose();

    [Fact]
    public void A_key_expires_at_its_deadline_and_not_before_even_after_a_restart()
    {
        _group.Time = 500;
        _group.Apply(PutWithTtl("b", 2));
        _group.Checkpoint();
        _group.Apply(PutWithTtl("c", 3));
        var hash = _group.Machine.Hash;
        _group.CrashAndRecover();
        Assert.Equal((hash, 2500UL), (_group.Machine.Hash, _group.Machine.Expiries.NextDeadline));
        Assert.Equal(0, ExpireAt(2499).Number);
        Assert.Equal(1, ExpireAt(2500).Number);
        Assert.Equal((null, "1"), (_group.Get("b"), _group.Get("c")));
        Assert.Equal(1, ExpireAt(3500).Number);
        Assert.Equal(KeyTtl.Never, _group.Machine.Expiries.NextDeadline);
    }

    [Fact]
    public void A_key_that_was_overwritten_deleted_or_extended_does_not_expire_at_its_old_deadline()
    {
        _group.Apply(Batch(PutWithTtl("b", 1), PutWithTtl("c", 1), PutWithTtl("d", 1)));
        _group.Apply(Batch(Put("b", "2"), Delete("c"), Put("c", "2"), PutWithTtl("d", 9)));
        Assert.Equal(0, ExpireAt(8999).Number);
    }

    [Fact]
    public void Keys_that_expire_together_are_deleted_in_bounded_batches()
    {
        _group.Apply(Batch([.. Enumerable.Range(0, 25).Select(i => PutWithTtl($"b{i}", 1))]));
        var results = Enumerable.Range(0, 3).Select(_ => ExpireAt(1000, keysMax: 10)).ToList();
        Assert.Equal([(10L, true), (10L, true), (5L, false)], results.Select(result => (result.Number, result.Flag)));
        Assert.Equal(28UL, _group.Store.Revision.Value);
    }

    [Fact]
    public void A_deadline_saturates_instead_of_wrapping()
    {
        _group.Time = ulong.MaxValue - 10;
        _group.Apply(PutWithTtl("b", KeyTtl.MillisecondsMax));
        Assert.Equal(0, ExpireAt(ulong.MaxValue).Number);
        Assert.Equal(CommandStatus.InvalidArgument, _group.Apply(PutWithTtl("b", ulong.MaxValue)).Status);
    }

    [Fact]
    public void A_lease_that_ends_with_its_keys_can_move_to_another_key_within_a_transaction()
    {
        var grant = new GrantLease { TimeToLiveUs = 1_000_000, EndsWithKeys = true };
        var lease = (ulong)_group.Apply(new GroupCommand { GrantLease = grant }).Single().Number;
        _group.Apply(new Command { Put = new Put { Key = Bytes("b/1"), Lease = lease } });
        var move = Txn.Put("b/2", "v");
        move.Put.Lease = lease;
        _group.Apply(Txn.Command(Txn.Of(Txn.Delete("b/1"), move))).Response();
        _group.Checkpoint();
        _group.CrashAndRecover();
        Assert.Equal(1, _group.Machine.Leases.Count);
        _group.Apply(Delete("b/2"));
        Assert.Equal((0, 0L), (_group.Machine.Leases.Count, _group.Machine.Leases.Bytes));
    }

    [Fact]
    public void The_recorded_deadline_of_a_lease_is_not_a_ttl_even_after_a_restart()
    {
        var grant = new GrantLease { TimeToLiveUs = 1_000_000, EndsWithKeys = true };
        var lease = (ulong)_group.Apply(new GroupCommand { GrantLease = grant }).Single().Number;
        _group.Apply(new Command { Put = new Put { Key = Bytes("b"), Value = Bytes("1"), Lease = lease } });
        _group.Apply(PutWithTtl("c", 5000));
        var bytes = _group.Store.Bytes;
        _group.Checkpoint();
        _group.CrashAndRecover();
        Assert.Equal(("1", bytes), (_group.Get("b"), _group.Store.Bytes));
        Assert.Equal(_group.Time + 5_000_000, _group.Machine.Expiries.NextDeadline);
    }

    private static Command PutWithTtl(string key, ulong milliseconds) =>
        new() { Put = new Put { Key = Bytes(key), Value = Bytes("1"), TtlMs = milliseconds } };

    private CommandResult ExpireAt(ulong time, uint keysMax = 1000)
    {
        _group.Time = time;
        return _group.Apply(new GroupCommand { ExpireKeys = new ExpireKeys { KeysMax = keysMax } }).Single();
    }
}
