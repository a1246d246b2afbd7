using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;
using KvStore.StateMachine.Transactions;
using KvStore.Storage.Engine;
using static KvStore.Node.Tests.StateMachine.GroupHarness;

namespace KvStore.Node.Tests.StateMachine.Transactions;

/// <summary>Deleting an interval as a whole has the same effects as deleting its keys one by one.</summary>
public sealed class IntervalDeleteTests : IDisposable
{
    private const int Keys = 400;

    private readonly GroupHarness _whole = WithRange(out _), _keyByKey = WithRange(out _);

    public void Dispose()
    {
        _whole.Dispose();
        _keyByKey.Dispose();
    }

    [Theory]
    [InlineData(1), InlineData(2), InlineData(3), InlineData(4)]
    public void Results_records_leases_deadlines_and_the_hash_are_the_same(int seed)
    {
        var random = new Random(seed);
        var grant = new GroupCommand { GrantLease = new GrantLease { TimeToLiveUs = 1_000_000_000 } };
        var lease = (ulong)_whole.Apply(grant).Single().Number;
        _keyByKey.Apply(grant);
        var deferred = 0;
        for (var round = 0; round < 40; round++)
        {
            var puts = Batch([.. Enumerable.Range(0, random.Next(200)).Select(_ => RandomPut(random, lease))]);
            _whole.Apply(puts);
            _keyByKey.Apply(puts);
            DeleteRandomInterval(random);
            if (!_whole.GroupStore.TombstoneBacklog.IsEmpty) deferred++;
            Assert.True(_keyByKey.GroupStore.TombstoneBacklog.IsEmpty);
            Assert.Equal(StateOf(_keyByKey), StateOf(_whole));
            Disturb(random);
            Assert.Equal(StateOf(_keyByKey), StateOf(_whole));
        }
        Assert.InRange(deferred, 20, 40);
    }

    [Theory]
    [InlineData(10, CommandStatus.Ok), InlineData(11, CommandStatus.QuotaExceeded)]
    public void A_deleted_interval_makes_room_under_a_quota(int valueBytes, CommandStatus status)
    {
        _whole.Apply(Batch(Put("a/1", "123"), Put("a/2", "1234"), Put("a/3", "12345")));
        var quota = new KeyspaceQuota { KeyspaceId = 1, Version = 1, Bytes = (ulong)_whole.Store.Bytes };
        _whole.Apply(new GroupCommand { SetKeyspaceQuota = quota });

        var transaction = Txn.Of(Txn.Put("a/4", new string('x', valueBytes)), Txn.DeleteInterval("a/1", "a/3"));
        Assert.Equal(status, _whole.Apply(Txn.Command(transaction)).Status);
    }

    /// <summary>
    /// The number of visited keys must be exact, because it is in the result of a prepared transaction part and
    /// therefore affects the state hash.
    /// </summary>
    [Fact]
    public void Counting_stops_at_the_first_key_beyond_the_limit()
    {
        _whole.Apply(Batch([.. Enumerable.Range(0, Keys).Select(i => Put(KeyOf(i), "1"))]));
        var range = new HostedRange(_whole.Machine.Owned.All.Single().Descriptor, _whole.Store, _whole.Store.Revision)
        {
            Properties = RangeProperties.Initial,
        };
        using var reads = new TransactionReads(range, new StagedWrites(), keysVisitedMax: 150);

        Assert.Equal(100, reads.CountStored(new KeyBounds(Bytes(KeyOf(0)).Memory, Bytes(KeyOf(100)).Memory)));
        Assert.Throws<TransactionRefusedException>(() => reads.CountStored(default));
        Assert.Equal(151, reads.Visited);
    }

    /// <summary>
    /// Deletes the same random keys in both groups, and compares the results. In one group, the interval includes a key
    /// that the transaction has already deleted, which forces deletion key by key.
    /// </summary>
    private void DeleteRandomInterval(Random random)
    {
        var first = random.Next(Keys);
        var (start, end) = (KeyOf(first), KeyOf(first + 1 + random.Next(Keys)));
        var probe = Txn.Get(KeyOf(random.Next(Keys)));
        _whole.Apply(Put(start, "first"));
        _keyByKey.Apply(Put(start, "first"));
        Assert.Equal(DeleteFrom(_keyByKey, start), DeleteFrom(_whole, start + "\0"));

        string DeleteFrom(GroupHarness group, string from) => group.Apply(Txn.Command(Txn.Of(Txn.Put("a/before", end),
            Txn.Delete(start), Txn.DeleteInterval(from, end), Txn.Put("a/after", end), probe,
            Txn.GetAll("a/", "a0")))).Response().Texts();
    }

    private void Disturb(Random random)
    {
        switch (random.Next(6))
        {
            case 0: _whole.GroupStore.TombstoneBacklog.Write(recordsMax: random.Next(50)); break;
            case 1: _whole.CrashAndRecover(); break;
            case 2: _whole.InstallOwnSnapshot(); break;
            case 3:
                _whole.Checkpoint();
                _whole.CrashAndRecover();
                break;
            case 4:
                var compact = new CompactRange
                {
                    RangeId = RangeNumber, Epoch = Epoch, Revision = _whole.Store.Revision.Value,
                };
                _whole.Apply(new GroupCommand { CompactRange = compact });
                _keyByKey.Apply(new GroupCommand { CompactRange = compact });
                break;
        }
    }

    private static List<string> StateOf(GroupHarness group)
    {
        var (machine, store) = (group.Machine, group.Store);
        using var snapshot = store.Snapshot(null, SnapshotHistory.All);
        return
        [
            $"{machine.Hash} {store.Keys} {store.Bytes} {machine.Leases.Bytes} {machine.Expiries.NextDeadline}",
            .. snapshot.Records(Revision.Zero).Select(each => Convert.ToHexString(each.Record)),
        ];
    }

    private static Command RandomPut(Random random, ulong lease)
    {
        var command = Put(KeyOf(random.Next(Keys)), new string('x', random.Next(10)));
        if (random.Next(10) == 0) command.Put.Lease = lease;
        else if (random.Next(10) == 0) command.Put.TtlMs = (ulong)random.Next(1, 100_000);
        return command;
    }

    private static string KeyOf(int number) => $"a/{number:d3}";
}
