using KvStore.Node.Reads;
using KvStore.Node.Replicas;
using KvStore.Node.Transactions;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Ranges;

namespace KvStore.Node.Watches;

/// <summary>
/// Opens watches on the request's thread. Any replica can serve a watch, because all applied entries are committed. A
/// read index is obtained first, so that "from now" means after the call, and so that a revision that another node has
/// already returned is never rejected as a future revision.
/// </summary>
internal sealed class WatchPath(ReplicaRegistry replicas, WatchHub hub, ReadPath reads, Func<bool> isStopping)
{
    /// <summary>The number of watches that are open on this node.</summary>
    public long Count => hub.Count;

    public int CountMax => hub.CountMax;

    /// <exception cref="NodeException">The request is invalid, or this node cannot serve the watch.</exception>
    public async ValueTask<Watch> OpenAsync(WatchQuery query, IWatchSink sink, CancellationToken cancellationToken)
    {
        if (query.From is { Value: 0 }) throw NodeException.Invalid("from_revision: revisions begin at 1");
        if (query is { Kinds: WatchKinds.None, AllowsNoEvents: false })
            throw NodeException.Invalid("filter: puts and deletes are both excluded, so there is nothing to watch");
        if (query.Keys.IsEmpty) throw NodeException.Invalid("end: must be greater than start");
        var owned = await OwnedAsync(query.Route, query.From is null ? KeysOf(query) : AwaitedKeys.None,
            cancellationToken);
        if (!Lies(query, owned.Descriptor))
            throw NodeException.Invalid(
                $"start, end: the interval crosses a boundary of range {owned.Descriptor.Id}; watch each range "
                + "separately");
        var replica = replicas.View.Find(owned.Descriptor.Group) ?? throw new NodeException(NodeErrorCode.Unavailable,
            $"the replica of group {owned.Descriptor.Group} has just been removed from this node");
        return hub.Open(query, sink, replica, owned);
    }

    /// <summary>Requests a bookmark that covers every write that was acknowledged before the call.</summary>
    /// <exception cref="NodeException">The replica cannot determine the current revision.</exception>
    public async ValueTask RequestProgressAsync(Watch watch, CancellationToken cancellationToken)
    {
        var owned = await OwnedAsync(watch.Query.Route, KeysOf(watch.Query), cancellationToken);
        hub.WantProgress(watch, owned.Store.Revision);
    }

    /// <summary>
    /// Returns the watched keys, whose write locks the call must wait for. A transaction that still holds such a lock
    /// may already have been acknowledged to its client.
    /// </summary>
    private AwaitedKeys KeysOf(WatchQuery query) => reads.Awaited(KeySpan.Interval(query.Start, query.End));

    private ValueTask<OwnedRange> OwnedAsync(RangeRoute route, AwaitedKeys keys, CancellationToken cancellationToken)
    {
        if (isStopping()) throw new NodeException(NodeError.Stopping);
        return reads.ReadHistoryAsync(route, ReadConsistency.Follower, 0,
            static (owned, _) => ValueTask.FromResult(owned.ForClients()), keys, cancellationToken);
    }

    private static bool Lies(WatchQuery query, RangeDescriptor range) =>
        range.Contains(query.Start.Span) && (query.End.IsEmpty || range.Keys.Covers(query.Keys));
}
