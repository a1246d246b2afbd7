using KvStore.Node.Apply;
using KvStore.Node.Consensus;
using KvStore.Node.Measures;
using KvStore.Node.Replicas;
using KvStore.Node.Routing;
using KvStore.Node.Time;
using KvStore.Node.Transactions;
using KvStore.Node.Workers;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Ranges;
using KvStore.Storage.Engine;

namespace KvStore.Node.Reads;

/// <summary>
/// Serves reads on the caller's thread (docs/internals/guarantees.md). Under a leader lease, a read checks only
/// published values, in this order: the lease, the commit index and the applied index. This ensures that it sees every
/// entry that was committed when it arrived. Other reads wait for a ReadIndex round on the replica's loop. A read that
/// this node cannot serve now throws <see cref="NodeException"/>.
/// </summary>
internal sealed class ReadPath(ReplicaRegistry replicas, LeaseReadSwitch leaseTrust, BlockedReads lockedReads,
    HandOffWaits handOffWaits, NodeFailure nodeFailure, TimeSpan lockTimeout, ITimeSource time)
{
    /// <summary>Returns the keys whose write locks a query must wait for, or null if it need not wait.</summary>
    private delegate (RangeRoute Route, AwaitedKeys Keys)? KeysOf<in TQuery>(ReadPath path, TQuery query);

    private readonly AwaitedKeys _wholeRange = new([KeySpan.All], lockTimeout);

    public AwaitedKeys Awaited(KeySpan keys) => new([keys], lockTimeout);

    private ValueTask<TAnswer> ReadAsync<TQuery, TAnswer>(RangeRoute route, ReadConsistency consistency,
        TimeSpan maxStaleness, TQuery query, Func<ReadPath, GroupReplica, TQuery, ValueTask<TAnswer>> read,
        KeysOf<TQuery> keysOf, CancellationToken cancellationToken, CallTrace? trace = null)
    {
        nodeFailure.ThrowIfReported();
        return consistency != ReadConsistency.Stale && replicas.View.Map is { HandOffs.Count: > 0 }
            ? ReadDuringHandOffAsync(route, consistency, maxStaleness, query, read, keysOf, trace, cancellationToken)
            : ReadAsync(Find(route), consistency, maxStaleness, query, read, keysOf, trace, cancellationToken);
    }

    /// <summary>
    /// Waits while the range is unavailable because it is being split, moved or merged, and then retries the read.
    /// </summary>
    private async ValueTask<TAnswer> ReadDuringHandOffAsync<TQuery, TAnswer>(RangeRoute route,
        ReadConsistency consistency, TimeSpan maxStaleness, TQuery query,
        Func<ReadPath, GroupReplica, TQuery, ValueTask<TAnswer>> read, KeysOf<TQuery> keysOf, CallTrace? trace,
        CancellationToken cancellationToken)
    {
        var until = time.Now + lockTimeout;
        while (true)
        {
            if (!IsSettled() && !await handOffWaits.WaitAsync(IsSettled, until))
                throw new NodeException(HandOffRouting.StillMoving(route));
            try
            {
                return await ReadAsync(
                    Find(route), consistency, maxStaleness, query, read, keysOf, trace, cancellationToken);
            }
            catch (NodeException e) when (e.Error.Code != NodeErrorCode.NotLeader && !IsSettled())
            {
                cancellationToken.ThrowIfCancellationRequested();
            }
        }

        bool IsSettled() => !HandOffRouting.IsInTransit(replicas.View, route);
    }

    /// <summary>
    /// The steps of every read of applied state: wait until the state may be served, wait for the write locks that
    /// exist at that point, read the state, and check that the leader lease still holds.
    /// </summary>
    private async ValueTask<TAnswer> ReadAsync<TQuery, TAnswer>(GroupReplica replica, ReadConsistency consistency,
        TimeSpan maxStaleness, TQuery query,
        Func<ReadPath, GroupReplica, TQuery, ValueTask<TAnswer>> read, KeysOf<TQuery>? keysOf, CallTrace? trace,
        CancellationToken cancellationToken)
    {
        if (replica.StoppedReason is not null) throw new NodeException(replica.StoppedError());
        NodeError? refusal = null;
        if (!MayServeNow(replica, consistency, maxStaleness, out var until, out var waitFor))
            (until, refusal) = await WaitAsync(replica, consistency, until, waitFor, trace, cancellationToken);
        while (true)
        {
            if (refusal is null && keysOf is not null && consistency != ReadConsistency.Stale
                && FindLocks(replica, query, keysOf) is { } locked)
                refusal = await AwaitLocksAsync(locked, trace, cancellationToken);
            if (refusal is not null) throw new NodeException(refusal);
            TAnswer answer;
            bool hasBegunInTime;
            var lastHandOff = replica.Machine?.HandOffs.LastEnded;
            try
            {
                var reading = read(this, replica, query);
                hasBegunInTime = !reading.IsCompleted && time.Now < until;
                answer = await reading;
            }
            catch (Exception failure) when (ReadFailures.Translate(replica, failure) is { } error)
            {
                if (replica.Machine?.HandOffs.LastEnded > lastHandOff) continue;
                throw new NodeException(error);
            }
            // The keys may have moved to another group during the read. The next attempt checks ownership again.
            if (keysOf is not null && replica.Machine?.HandOffs.LastEnded > lastHandOff) continue;
            // A scan pins its revision before it first waits. If the lease held after that, the revision was the newest
            // at a time within the call, so the result is linearizable however long the scan then waits.
            if (until is null || time.Now < until || (hasBegunInTime && answer is ScanAnswer)) return answer;
            // The process was paused during the read and the lease expired. The result may be stale, so retry with a
            // quorum.
            (until, refusal) = await WaitAsync(replica, consistency, null, LogIndex.None, trace, cancellationToken);
        }
    }

    /// <summary>
    /// Finds the write locks that a query must wait for. Call it before reading the values. In the opposite order, a
    /// transaction could publish its writes and release its locks between the two steps, and the query would miss both
    /// the writes and the locks.
    /// </summary>
    private ReadWaiter? FindLocks<TQuery>(GroupReplica replica, TQuery query, KeysOf<TQuery> keysOf)
    {
        var machine = replica.Machine ?? throw new NodeException(Switching(replica));
        return machine.Parts.Open is { } open && keysOf(this, query) is var (route, keys)
            ? lockedReads.Find(open, Owned(replica, route, ReadConsistency.Stale).Descriptor, keys) : null;
    }

    private async ValueTask<NodeError?> AwaitLocksAsync(ReadWaiter locked, CallTrace? trace,
        CancellationToken cancellationToken)
    {
        var begin = time.Now;
        try
        {
            return await locked.WaitAsync(cancellationToken);
        }
        finally
        {
            trace?.Stages.Add(new CallStages { LockWait = time.Now - begin, Conflict = locked.Conflict });
        }
    }

    /// <summary>
    /// Whether a read may be served from the applied state immediately. If <paramref name="leaseUntil"/> is set, the
    /// result is valid only if the read completes before that time.
    /// </summary>
    private bool MayServeNow(GroupReplica replica, ReadConsistency consistency, TimeSpan maxStaleness,
        out MonotonicTime? leaseUntil, out LogIndex waitFor)
    {
        leaseUntil = null;
        waitFor = LogIndex.None;
        if (consistency == ReadConsistency.Stale) return true;
        if (consistency is ReadConsistency.Quorum or ReadConsistency.FollowerQuorum) return false;
        var until = leaseTrust.Holds ? replica.LeaseUntil : default;
        // Read the commit index after the lease, so that it includes every entry that was committed under that lease.
        var commit = replica.Commit;
        var now = time.Now;
        if (now < until)
        {
            leaseUntil = until;
            if (replica.Applied >= commit) return true;
            waitFor = commit;
            return false;
        }
        return consistency == ReadConsistency.Bounded && replica.HasCaughtUp
            && now - replica.FreshSince <= maxStaleness;
    }

    /// <summary>
    /// Waits until the read may be served. Returns the expiry of the lease that covers the read (null if it needs no
    /// lease), or the reason why the replica cannot serve it.
    /// </summary>
    private async ValueTask<(MonotonicTime? LeaseUntil, NodeError? Refusal)> WaitAsync(GroupReplica replica,
        ReadConsistency consistency, MonotonicTime? leaseUntil, LogIndex waitFor, CallTrace? trace,
        CancellationToken cancellationToken)
    {
        if (replica.StoppedReason is not null) return (null, replica.StoppedError());
        var acceptsLease = leaseTrust.Holds && consistency is ReadConsistency.Follower or ReadConsistency.Bounded;
        var waiter = new ReadWaiter { Index = waitFor, Proof = acceptsLease
            ? ReadConfirmationMode.Lease : ReadConfirmationMode.Quorum };
        if (leaseUntil is not null && replicas.View.FindApplier(replica.Group) is { } applier)
            replica.ApplyWorker.Post(ApplyJob.Read(applier, waiter));
        else if (consistency is ReadConsistency.Linearizable or ReadConsistency.Quorum && !replica.View.IsLeader)
            return (null, replica.NotLeaderError());
        else
        {
            leaseUntil = null;
            replica.Loop.Post(LoopInput.Read(replica, waiter));
        }
        var begin = time.Now;
        try
        {
            return (leaseUntil, await waiter.WaitAsync(cancellationToken));
        }
        finally
        {
            if (trace is not null)
                (leaseUntil is null ? ref trace.Stages.Replication : ref trace.Stages.Apply) += time.Now - begin;
        }
    }

    public ValueTask<GetAnswer> GetAsync(in GetQuery query, CancellationToken cancellationToken) =>
        ReadAsync(query.Route, query.Consistency, query.MaxStaleness, query,
            static (path, replica, query) => path.GetAsync(replica, query),
            static (path, query) => query.At is null ? (query.Route, path.Awaited(new KeySpan(query.Key))) : null,
            cancellationToken, query.Trace);

    /// <summary>
    /// Calls <paramref name="read"/> once the range may be served at this consistency and the keys have no write lock.
    /// If the result may have become stale in the meantime, it is discarded and the function is called again.
    /// </summary>
    public ValueTask<TAnswer> ReadRangeAsync<TQuery, TAnswer>(RangeRoute route, ReadConsistency consistency,
        TimeSpan maxStaleness, TQuery query,
        Func<OwnedRange, TQuery, ValueTask<TAnswer>> read, AwaitedKeys keys, CancellationToken cancellationToken) =>
        ReadAsync(route, consistency, maxStaleness, (route, query, read, keys, consistency),
            static (path, replica, asked) => asked.read(
                path.Owned(replica.RequireCurrent(asked.consistency), asked.route, asked.consistency), asked.query),
            static (_, asked) => (asked.route, asked.keys), cancellationToken, keys.Trace);

    /// <summary>
    /// Reads a range whatever the cluster's role is. A switchover needs the last writes of a replaced primary, and a
    /// standby reads its records to maintain its indexes.
    /// </summary>
    public ValueTask<TAnswer> ReadHistoryAsync<TQuery, TAnswer>(RangeRoute route, ReadConsistency consistency,
        TQuery query, Func<OwnedRange, TQuery, ValueTask<TAnswer>> read, AwaitedKeys keys,
        CancellationToken cancellationToken) =>
        ReadAsync(route, consistency, TimeSpan.Zero, (route, query, read, keys, consistency),
            static (path, replica, asked) =>
                asked.read(path.Owned(replica, asked.route, asked.consistency), asked.query),
            static (_, asked) => (asked.route, asked.keys), cancellationToken, keys.Trace);

    /// <summary>
    /// The overload for a read that may touch any key, and therefore waits for all write locks of the range.
    /// </summary>
    public ValueTask<TAnswer> ReadRangeAsync<TQuery, TAnswer>(RangeRoute route, ReadConsistency consistency,
        TimeSpan maxStaleness, TQuery query, Func<OwnedRange, TQuery, ValueTask<TAnswer>> read,
        CancellationToken cancellationToken) =>
        ReadRangeAsync(route, consistency, maxStaleness, query, read, _wholeRange, cancellationToken);

    /// <summary>
    /// Pins a range with all writes that were acknowledged before the call, or at a revision. The node keeps
    /// overwritten versions in memory until the caller disposes the result.
    /// </summary>
    public async ValueTask<PinnedRange> PinRangeAsync(RangeRoute route, Revision? at,
        CancellationToken cancellationToken)
    {
        PinnedRange? held = null;
        try
        {
            return await ReadAsync(route, ReadConsistency.FollowerQuorum, TimeSpan.Zero, (route, at),
                (path, replica, asked) =>
                {
                    held?.Dispose();
                    var owned = path.Owned(replica, asked.route, ReadConsistency.Follower);
                    held = new PinnedRange(replica, owned, asked.at);
                    return ValueTask.FromResult(held);
                }, static (path, asked) => asked.at is null ? (asked.route, path._wholeRange) : null,
                cancellationToken);
        }
        catch
        {
            held?.Dispose();
            throw;
        }
    }

    /// <summary>Pins an etcd keyspace with its history and leases, including all acknowledged writes.</summary>
    public async ValueTask<PinnedHistory> PinHistoryAsync(RangeRoute route, CancellationToken cancellationToken)
    {
        PinnedHistory? held = null;
        try
        {
            return await ReadAsync(route, ReadConsistency.FollowerQuorum, TimeSpan.Zero, route,
                (_, replica, _) => PinAsync(replica), static (path, asked) => (asked, path._wholeRange),
                cancellationToken);
        }
        catch
        {
            held?.Dispose();
            throw;
        }

        async ValueTask<PinnedHistory> PinAsync(GroupReplica replica)
        {
            held?.Dispose();
            held = null;
            Owned(replica, route, ReadConsistency.Follower).ForClients();
            // This wait cannot be cancelled, because nothing would then dispose the pinned history.
            held = await InspectAsync(replica,
                (machine, _) => machine.Owned.Find(route.Range) is { IsMigrating: false } owned
                    ? new PinnedHistory(replica, owned, machine.Leases) : null, CancellationToken.None);
            return held ?? throw new NodeException(Switching(replica));
        }
    }

    /// <summary>Reads state that only the apply worker may access, such as leases and locks.</summary>
    /// <param name="group">The group whose state is read.</param>
    /// <param name="consistency">The consistency level of the read.</param>
    /// <param name="inspect">Called on the apply worker.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    public ValueTask<TAnswer> InspectAsync<TAnswer>(GroupId group, ReadConsistency consistency,
        Func<GroupStateMachine, GroupReplica, TAnswer> inspect, CancellationToken cancellationToken)
    {
        nodeFailure.ThrowIfReported();
        return ReadAsync(Find(group), consistency, TimeSpan.Zero, (inspect, cancellationToken),
            static (path, replica, asked) => path.InspectAsync(replica, asked.inspect, asked.cancellationToken),
            keysOf: null, trace: null, cancellationToken);
    }

    /// <summary>
    /// Waits until the group has applied the writes of every acknowledged transaction, for a read that may depend on
    /// any of its keys.
    /// </summary>
    /// <exception cref="NodeException">The replica cannot serve reads, or a key stays locked.</exception>
    public async Task AwaitWritersAsync(GroupId group, CancellationToken cancellationToken)
    {
        var waiters = await InspectAsync(group, ReadConsistency.Linearizable, FindWriters, cancellationToken);
        foreach (var waiter in waiters)
            if (await waiter.WaitAsync(cancellationToken) is { } refusal)
                throw new NodeException(refusal);

        List<ReadWaiter> FindWriters(GroupStateMachine machine, GroupReplica _) => machine.Parts.Open is not { } open
            ? [] : [.. machine.Owned.All.Select(range => lockedReads.Find(open, range.Descriptor, _wholeRange))
                .OfType<ReadWaiter>()];
    }

    /// <summary>Returns the error for an exception that a read has thrown, and reports it if it is a bug.</summary>
    public NodeError ErrorOf(Exception failure, bool outcomeUnknown = false) => nodeFailure.Requests.Report("read",
        (failure as NodeException)?.Error ?? NodeError.Unexpected(failure, outcomeUnknown));

    /// <summary>Returns the group's ranges as this node has applied them, without any guarantee of freshness.</summary>
    public OwnedRanges Applied(GroupId group)
    {
        nodeFailure.ThrowIfReported();
        return Owned(Find(group));
    }

    private async ValueTask<GetAnswer> GetAsync(GroupReplica replica, GetQuery query)
    {
        var owned = Owned(replica.RequireCurrent(query.Consistency), query.Route, query.Consistency).ForClients();
        Revision? at = query.At is { } asked ? owned.StoredRevision(query.Key.Span, asked) : null;
        owned.RequireReadable(at);
        var store = owned.Store;
        replica.Load.CountRead(query.Route.Range, query.Key.Span);
        while (true)
        {
            // The response includes its revision, so read at exactly that revision, even if newer revisions are
            // published concurrently.
            var revision = store.Revision;
            try
            {
                return new GetAnswer(await store.GetAsync(query.Key, at ?? revision), revision);
            }
            catch (CompactedException) when (query.At is null)
            {
                // A concurrent compaction has passed that revision, so retry with the current revision.
            }
        }
    }

    private async ValueTask<TAnswer> InspectAsync<TAnswer>(GroupReplica replica,
        Func<GroupStateMachine, GroupReplica, TAnswer> inspect, CancellationToken cancellationToken)
    {
        var applier = replicas.View.FindApplier(replica.Group) ?? throw new NodeException(replica.StoppedError());
        var done = new TaskCompletionSource<TAnswer>(TaskCreationOptions.RunContinuationsAsynchronously);
        replica.ApplyWorker.Post(ApplyJob.Inspect(applier, inspected =>
        {
            try
            {
                if (inspected.Replica.StoppedReason is not null)
                    done.TrySetException(new NodeException(inspected.Replica.StoppedError()));
                else done.TrySetResult(inspect(inspected.Machine, inspected.Replica));
            }
            catch (Exception e) when (RequestFailures.IsConfined(e))
            {
                done.TrySetException(new NodeException(ErrorOf(e)));
            }
        }));
        return await done.Task.WaitAsync(cancellationToken);
    }

    private GroupReplica Find(GroupId group) =>
        replicas.View.Find(group)
            ?? throw new NodeException(NodeErrorCode.NotLeader, $"this node has no replica of group {group}");

    private GroupReplica Find(RangeRoute route)
    {
        var map = replicas.View.Map ?? throw new NodeException(Unready());
        var range = map.Find(route.Range) ?? throw new NodeException(RangeOwnershipErrors.Unknown(map, route));
        return RangeOwnershipErrors.HasMoved(range, route)
            ? throw new NodeException(RangeOwnershipErrors.Replaced(map, route, range)) : Find(range.Group);
    }

    private static OwnedRanges Owned(GroupReplica replica) =>
        (replica.Machine ?? throw new NodeException(Switching(replica))).Owned;

    /// <summary>
    /// Returns the range if the group owns it in the state that is being read. A range that was closed for a split,
    /// move or merge serves only stale reads, because its new owner may already have accepted writes.
    /// </summary>
    private OwnedRange Owned(GroupReplica replica, RangeRoute route, ReadConsistency consistency)
    {
        if (replica.Machine is { Reconciliation.BlocksRequests: true })
            throw new NodeException(replica.ReconcilingError());
        var owned = Owned(replica).Find(route.Range);
        if (owned is { IsClosed: true } && consistency != ReadConsistency.Stale)
            throw new NodeException(HandOffRouting.StillMoving(route));
        if (owned is not null && owned.Descriptor.Epoch == route.Epoch) return owned;
        throw new NodeException(RangeOwnershipErrors.Refusal(replica, owned, route, replicas.View.Map));
    }

    private static NodeError Switching(GroupReplica replica) =>
        new(NodeErrorCode.Unavailable, $"the replica of group {replica.Group} is switching to a snapshot")
        {
            RetryAfter = TimeSpan.FromMilliseconds(100),
        };

    private static NodeError Unready() =>
        new(NodeErrorCode.Unavailable, "this node has no cluster map yet")
        {
            RetryAfter = TimeSpan.FromMilliseconds(100),
        };
}
