using KvStore.Node.Calls;
using KvStore.Node.Replicas;
using KvStore.Node.Routing;
using KvStore.Node.Transactions;
using KvStore.Node.Writes;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.Storage.Engine;

namespace KvStore.Node.SnapshotReads;

/// <summary>
/// Takes snapshots across ranges and retains their history. Any node can do so. Each call throws
/// <see cref="NodeException"/>.
/// </summary>
/// <remarks>
/// A first round reads each range's revision. A second round starts when the first is complete, and checks that no
/// range has had a write in the snapshot's intervals since then. If so, the revisions show the state at the moment
/// between the rounds:
/// <list type="bullet">
/// <item>A transaction that was decided after that moment wrote after the first round, so no revision has it.</item>
/// <item>
/// A transaction that was decided before that moment had all its key locks by then. In each range, the second round
/// therefore finds its writes, or finds its locks and waits for its writes. They are at or before the first round's
/// revision, or the check fails. A transaction that is finished in only some groups is thus never seen in part.
/// </item>
/// </list>
/// The rounds write no log entry. If they fail twice, shared key locks keep writers away while the revisions are read.
/// </remarks>
internal sealed class SnapshotOperations(ReplicaRegistry replicas, GroupCalls calls, KeyLockOperations keyLocks,
    HandOffWaits handOffWaits, WritePath writes)
{
    public static readonly TimeSpan HoldTimeToLiveMax = TimeSpan.FromHours(1);

    private const int OptimisticAttempts = 2;

    /// <summary>
    /// The maximum lifetime of a snapshot's key locks. It bounds how long writers wait if the node that took the locks
    /// fails.
    /// </summary>
    private static readonly TimeSpan LockLifetimeMax = TimeSpan.FromSeconds(2);

    /// <summary>Returns a revision for each range that has keys of the scope, in the order of the map.</summary>
    public Task<IReadOnlyList<RangeRevision>> TakeAsync(SnapshotScope scope, MonotonicTime deadline) =>
        FollowMovesAsync(map => TakeAsync(scope, map, deadline), deadline);

    /// <summary>Starts again with a newer map whenever a range has been split, moved or merged.</summary>
    public async Task<T> FollowMovesAsync<T>(Func<ClusterMap, Task<T>> attempt, MonotonicTime deadline)
    {
        while (true)
        {
            var map = RequireMap();
            try
            {
                return await attempt(map);
            }
            catch (NodeException e) when (e.Error.Code == NodeErrorCode.EpochNotMatch)
            {
                if (!await handOffWaits.AwaitNewerMapAsync(() => replicas.View.Map, map, deadline))
                    throw new NodeException(NodeErrorCode.Unavailable, $"{e.Message}; try again");
            }
        }
    }

    private async Task<IReadOnlyList<RangeRevision>> TakeAsync(SnapshotScope scope, ClusterMap map,
        MonotonicTime deadline)
    {
        var parts = scope.Cut(map);
        var first = await Task.WhenAll(
            parts.Select(part => CheckAsync(part, since: null, deadline, scope.NeedsQuorum)));
        for (var attempt = 0; attempt < OptimisticAttempts; attempt++)
        {
            var second = await Task.WhenAll(
                parts.Zip(first, (part, read) => CheckAsync(part, read.Revision, deadline, scope.NeedsQuorum)));
            if (second.All(check => check.IsUnchanged))
                return [.. parts.Zip(second, (part, check) => new RangeRevision(part.Range, check.Revision))];
            // The revisions have changed. Use the newly read revisions as the baseline for the next check.
            first = second;
        }
        return await TakeUnderLocksAsync(scope, deadline);
    }

    /// <summary>
    /// Keeps the history of the scope's ranges, from their current revisions on, from being compacted. If a retention
    /// hold with this id already exists, it is renewed.
    /// </summary>
    /// <param name="scope">Selects the ranges.</param>
    /// <param name="id">Identifies the hold.</param>
    /// <param name="timeToLive">The time until the hold expires, or zero to release it.</param>
    /// <param name="holdsMax">A new hold is refused if a range has this many.</param>
    /// <param name="deadline">The time by which all groups must have answered.</param>
    public async Task HoldAsync(SnapshotScope scope, ulong id, TimeSpan timeToLive, uint holdsMax,
        MonotonicTime deadline)
    {
        if (timeToLive > HoldTimeToLiveMax)
            throw NodeException.Invalid($"time_to_live_ms: the limit is {HoldTimeToLiveMax.TotalMilliseconds}");
        await FollowMovesAsync(async map =>
        {
            await Task.WhenAll(scope.Cut(map).Select(part => HoldAsync(part.Range, new HoldSnapshot
            {
                Route = SnapshotMessages.RouteOf(part.Range), Id = id,
                TimeToLiveUs = (ulong)timeToLive.TotalMicroseconds, HoldsMax = holdsMax,
            }, deadline)));
            return map;
        }, deadline);
    }

    private async Task HoldAsync(RangeDescriptor range, HoldSnapshot hold, MonotonicTime deadline)
    {
        var done = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        writes.Propose(range.Group, new GroupCommand { HoldSnapshot = hold }, deadline, CallRetry.UntilAnswered,
            (_, result, error) =>
            {
                if (error is not null) done.SetException(new NodeException(error));
                else if (result.Status == CommandStatus.Ok) done.SetResult();
                else done.SetException(HoldRefusal(range, hold, result.Status));
            });
        // Await a completion source instead of Task.WhenAll, which would continue on the thread pool, where the
        // simulator cannot schedule the continuation.
        await done.Task;
    }

    private static NodeException HoldRefusal(RangeDescriptor range, HoldSnapshot hold, CommandStatus status) =>
        status == CommandStatus.EpochNotMatch
            ? new NodeException(NodeErrorCode.EpochNotMatch, $"range {range.Id} is moving, or has not been created yet")
            : new NodeException(NodeErrorCode.ResourceExhausted,
                $"range {range.Id} already retains history for {hold.HoldsMax} exports or backups; try again when some "
                + "of them have finished");

    /// <summary>Reads a range's revision, and checks whether the intervals are unchanged since another.</summary>
    public async Task<(Revision Revision, bool IsUnchanged)> CheckAsync(RangeSnapshotIntervals part, Revision? since,
        MonotonicTime deadline, bool needsQuorum = false)
    {
        var check = SnapshotMessages.CheckOf(part);
        check.Quorum = needsQuorum;
        if (since is { } revision) check.Since = revision.Value;
        var reply = await CallTasks.AskAsync(
            completed => calls.For(part.Range.Group).QueryForClient(part.Range.Group, check, deadline, completed));
        return (reply.Revision, reply.Succeeded);
    }

    /// <summary>
    /// Takes the snapshot under shared key locks, which pause writers. On slow disks or between distant nodes, the
    /// first locks may expire before the last is acquired. The next attempt then sets the lock lifetime to twice the
    /// duration of the failed attempt. Smaller increases would need more attempts than fit into the few seconds that a
    /// client waits for a call.
    /// </summary>
    public async Task<IReadOnlyList<RangeRevision>> TakeUnderLocksAsync(SnapshotScope scope, MonotonicTime deadline)
    {
        for (var lifetime = KeyLockTimeouts.SnapshotLifetime; ;)
        {
            var started = keyLocks.Now;
            // The loop needs no deadline check of its own, because this call throws once the deadline has passed.
            if (await keyLocks.ReadRevisionsAsync(scope.Keyspaces, KeysOf, lifetime, deadline) is { } locked)
                return [.. locked.Select(each => new RangeRevision(each.Range, each.Revision))];
            var elapsed = keyLocks.Now - started;
            lifetime = 2 * (elapsed > lifetime ? elapsed : lifetime);
            if (lifetime > LockLifetimeMax) lifetime = LockLifetimeMax;
        }

        IReadOnlyList<KeySpan> KeysOf(KeyspaceId keyspace) =>
            [.. scope.BoundsOf(keyspace).Select(bounds => new KeySpan(bounds.Start, bounds.End))];
    }

    private ClusterMap RequireMap() =>
        replicas.View.Map ?? throw new NodeException(NodeErrorCode.Unavailable, "this node has no cluster map yet");
}
