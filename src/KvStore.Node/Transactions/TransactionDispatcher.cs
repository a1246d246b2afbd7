using KvStore.Node.Apply;
using KvStore.Node.Calls;
using KvStore.Node.Measures;
using KvStore.Node.Replicas;
using KvStore.Node.Routing;
using KvStore.Node.Transactions.Turns;
using KvStore.Node.Workers;
using KvStore.Raft;

namespace KvStore.Node.Transactions;

/// <summary>
/// The entry point of a node's transactions across ranges. It passes the work of each group to the
/// <see cref="GroupTransactions"/> of that group's worker. Thread-safe.
/// </summary>
internal sealed class TransactionDispatcher
{
    private readonly CallWorkers _workers;
    private readonly TransactionServices _services;
    private readonly GroupTransactions[] _groups;

    public TransactionDispatcher(CallWorkers workers, BlockedReads reads, HandOffWaits handOffWaits,
        TransactionServices services)
    {
        (_workers, _services) = (workers, services);
        var (first, view, time) = (workers.All[0], services.View, services.Time);
        KeyLocks = new KeyLockOperations(() => view().Map, first, new Participants(view, first, time),
            new AttemptIds(services.Options.Id, services.WallClock), handOffWaits, Owners, time);
        Turns = new HotKeyScheduler(view, first, time);
        _groups =
        [
            new GroupTransactions(first, services) { Reads = reads, Turns = Turns },
            .. workers.All.Skip(1).Select(calls => new GroupTransactions(calls, services)),
        ];
    }

    public TransactionCounts Counts => _services.Counts;

    public LockOwners Owners => _services.Owners;

    public KeyLockOperations KeyLocks { get; }

    public HotKeyScheduler Turns { get; }

    public GroupTransactions On(GroupCalls worker) => _groups[worker.Number];

    public GroupTransactions Of(GroupId group) => On(_workers.Of(group));

    public IReadOnlyList<string> TornIn(GroupId group) => Of(group).Torn.Of(group);

    /// <summary>
    /// Takes a batch with a transaction across ranges, which has reserved space in the group's queue. Returns false if
    /// it needs no coordinator, so that it must be proposed like any other batch.
    /// </summary>
    public bool TryCoordinate(WriteBatch batch, GroupReplica replica, WritePlan plan)
    {
        CrossRangeRequest request;
        try
        {
            var map = _services.View().Map!;
            request = CrossRangeRequest.Read(batch, replica, map).Following(plan);
        }
        catch (Exception e) when (RequestFailures.IsConfined(e))
        {
            replica.Unqueue(batch);
            batch.Failed((e as NodeException)?.Error ?? NodeError.Unexpected(e, outcomeUnknown: false));
            return true;
        }
        if (request.Transaction.Reservation is { IsEmpty: false } token && batch is not RetriedBatch)
            KeyLocks.Release(token, except: request.Cut.Parts.Select(part => part.Group));
        if (request.Cut.Parts.Count == 1 && plan == WritePlan.Proposed) return false;
        if (batch is HotKeyCommit commit) commit.SpansGroups = true;
        if (batch is RetriedBatch repeated)
        {
            replica.Unqueue(batch);
            repeated.Withdraw();
        }
        else
        {
            batch.BeginsToWait();
            Of(replica.Group).Coordinate(request);
        }
        return true;
    }
}
