using KvStore.Node.Replicas;
using KvStore.Node.Routing;
using KvStore.Node.Time;
using KvStore.Node.Transactions;
using KvStore.Raft;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Ranges;
using KvStore.Storage.Engine;

namespace KvStore.Node.Reads;

/// <summary>Serves one page of a scan, on the caller's thread.</summary>
/// <remarks>
/// A get needs to wait only for the write locks that exist when it starts, but that is not enough for a scan. During
/// the wait, another transaction may commit without having finished in this group, and a later write to another key may
/// be applied. The scan would show the later write without the earlier one. A linearizable scan therefore reads only at
/// a revision at which its interval has no write lock. If new transactions keep arriving, a scan on the leader delays
/// them until it has found such a revision, and a scan on a follower takes a shared lock.
/// </remarks>
internal sealed class ScanPath(ReplicaRegistry replicas, ReadPath reads, TransactionDispatcher transactions,
    TimeSpan timeLimit, ITimeSource time)
{
    /// <exception cref="NodeException">This node cannot serve the scan now.</exception>
    public async ValueTask<ScanAnswer> ScanAsync(ScanQuery query, CancellationToken cancellationToken) =>
        await TryScanAsync(query, cancellationToken) ?? await ScanBusyIntervalAsync(query, cancellationToken);

    private static KeySpan KeysOf(in ScanQuery query) => KeySpan.Interval(query.Start, query.End);

    private ValueTask<ScanAnswer?> TryScanAsync(ScanQuery query, CancellationToken cancellationToken) =>
        reads.ReadRangeAsync(query.Route, query.Consistency, query.MaxStaleness, (Path: this, Query: query),
            static (owned, asked) => asked.Path.TryReadAsync(owned.ForClients(), asked.Query),
            (query.At is null ? reads.Awaited(KeysOf(query)) : AwaitedKeys.None) with { Trace = query.Trace },
            cancellationToken);

    private async Task<ScanAnswer> ScanBusyIntervalAsync(ScanQuery query, CancellationToken cancellationToken)
    {
        var map = replicas.View.Map!;
        var range = map.Find(query.Route.Range)
            ?? throw new NodeException(RangeOwnershipErrors.Unknown(map, query.Route));
        var keys = KeysOf(query).Within(range);
        var deadline = time.Now + timeLimit;
        using var barrier = replicas.View.Find(range.Group) is { View.IsLeader: true } leader
            ? transactions.Of(range.Group).HoldBackWriters(leader, range.Keyspace, keys) : null;
        // Writers wait for the barrier, so the scan must not wait for other scans.
        if (barrier is not null) query = query with { Pacer = null };
        while (time.Now < deadline)
        {
            // If the range has left the map (for example, after a split), scan without locks, because that attempt
            // returns the routing error.
            var answer = barrier is not null || replicas.View.Map!.Find(range.Id) is null
                ? await TryScanAsync(query, cancellationToken)
                : await TryScanLockedAsync(query, range, keys, deadline, cancellationToken);
            if (answer is not null) return answer;
        }
        throw new NodeException(new NodeError(NodeErrorCode.Unavailable,
            "transactions across ranges kept keys of the scanned interval locked; try again")
        {
            RetryAfter = TimeSpan.FromMilliseconds(10),
        });
    }

    private async ValueTask<ScanAnswer?> TryScanLockedAsync(ScanQuery query, RangeDescriptor range, KeySpan keys,
        MonotonicTime deadline, CancellationToken cancellationToken)
    {
        try
        {
            return await transactions.KeyLocks.ReadRevisionsAsync(range.Keyspace, [keys], deadline) is [var locked]
                ? await TryScanAsync(query with { At = locked.Revision }, cancellationToken) : null;
        }
        catch (NodeException e) when (e.Error.Code is NodeErrorCode.Compacted or NodeErrorCode.DeadlineExceeded)
        {
            // Return null to make the scan retry. This method chose the revision and the deadline itself, so these
            // errors must not reach the caller.
            return null;
        }
    }

    /// <summary>Returns null if the scan must be linearizable and its interval has a write lock.</summary>
    private async ValueTask<ScanAnswer?> TryReadAsync(OwnedRange owned, ScanQuery query)
    {
        var at = query is { At: { } asked, Counted: null }
            ? owned.StoredRevision(new KeyBounds(query.Start, query.End), asked) : query.At;
        owned.RequireReadable(at);
        using var snapshot = query is { At: null, Consistency: not (ReadConsistency.Stale or ReadConsistency.Bounded) }
            ? SnapshotWithoutWriters(owned, KeysOf(query)) : owned.Store.Snapshot(at);
        if (snapshot is null) return null;
        replicas.View.Find(owned.Descriptor.Group)?.Load.CountRead(owned.Descriptor.Id, query.Start.Span);
        return await ScanPage.ReadAsync(owned.Store, snapshot, query);
    }

    private RangeSnapshot? SnapshotWithoutWriters(OwnedRange owned, KeySpan keys)
    {
        while (true)
        {
            var snapshot = owned.Store.Snapshot();
            var machine = replicas.View.Find(owned.Descriptor.Group)?.Machine;
            var hasWriters = machine is null || (machine.Parts.Open is { } open
                && BlockedReads.FindWriters(open, owned.Descriptor, keys) is not null);
            // Use the snapshot only if no newer revision was published since it was taken. Otherwise the locks that
            // were just checked may belong to a later revision.
            if (!hasWriters && owned.Store.Revision <= snapshot.Revision) return snapshot;
            snapshot.Dispose();
            if (hasWriters) return null;
        }
    }
}
