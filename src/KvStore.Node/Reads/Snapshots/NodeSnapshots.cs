using KvStore.Node.Calls;
using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;
using KvStore.Storage.Engine;

namespace KvStore.Node.Reads.Snapshots;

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
/// </remarks>
internal sealed class NodeSnapshots(KvNode node)
{
    public static readonly TimeSpan HoldTimeToLiveMax = TimeSpan.FromHours(1);

    private const int OptimisticAttempts = 64;

    /// <summary>Returns a revision for each range that has keys of the scope, in the order of the map.</summary>
    public async Task<IReadOnlyList<RangeRevision>> TakeAsync(SnapshotScope scope, MonotonicTime deadline)
    {
        var parts = scope.Cut(RequireMap());
        var first = await Task.WhenAll(parts.Select(part => CheckAsync(part, Revision.Zero, deadline)));
        for (var attempt = 0; attempt < OptimisticAttempts; attempt++)
        {
            var second = await Task.WhenAll(parts.Zip(first, (part, read) => CheckAsync(part, read.Revision, deadline)));
            if (second.All(check => check.IsUnchanged))
                return [.. parts.Zip(second, (part, check) => new RangeRevision(part.Range, check.Revision))];
            // A failed second round serves as the first round of the next attempt.
            first = second;
        }
        throw Error(NodeErrorCode.Unavailable, "the keys of the snapshot change too often; try again");
    }

    /// <summary>
    /// Retains the history of the scope's ranges from their current revisions on, or renews the hold with this id.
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
            throw Error(NodeErrorCode.InvalidArgument,
                $"time_to_live_ms: the limit is {HoldTimeToLiveMax.TotalMilliseconds}");
        await Task.WhenAll(scope.Cut(RequireMap()).Select(part => HoldAsync(part.Range, new HoldSnapshot
        {
            Route = new Route { RangeId = part.Range.Id.Value, Epoch = part.Range.Epoch }, Id = id,
            TimeToLiveUs = (ulong)timeToLive.TotalMicroseconds, HoldsMax = holdsMax,
        }, deadline)));
    }

    private async Task HoldAsync(RangeDescriptor range, HoldSnapshot hold, MonotonicTime deadline)
    {
        var done = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        node.Propose(range.Group, new GroupCommand { HoldSnapshot = hold }, deadline, CallRetry.UntilAnswered,
            (_, result, error) =>
            {
                if (error is not null) done.SetException(new NodeException(error));
                else if (result.Status == CommandStatus.Ok) done.SetResult();
                else done.SetException(HoldRefusal(range, hold, result.Status));
            });
        // Task.WhenAll would continue this task on the thread pool, where the simulator cannot schedule it.
        await done.Task;
    }

    private static NodeException HoldRefusal(RangeDescriptor range, HoldSnapshot hold, CommandStatus status) =>
        status == CommandStatus.EpochNotMatch
            ? Error(NodeErrorCode.Unavailable, $"range {range.Id} has not been created in its group yet; try again")
            : Error(NodeErrorCode.ResourceExhausted,
                $"range {range.Id} already retains history for {hold.HoldsMax} exports or backups; try again when some "
                + "of them have finished");

    private async Task<(Revision Revision, bool IsUnchanged)> CheckAsync(SnapshotPart part, Revision since,
        MonotonicTime deadline) =>
        await node.ReadAsync(new RangeRoute(part.Range.Id, part.Range.Epoch), ReadConsistency.Follower, TimeSpan.Zero,
            part.Intervals, (owned, intervals) =>
            {
                var revision = owned.Store.Revision;
                return ValueTask.FromResult((revision,
                    intervals.All(keys => owned.Store.IsUnchanged(keys.Start, keys.End, since, revision))));
            }, CancellationToken.None);

    /// <summary>The retry delay tells the caller that this node's map may lag behind an upgrade.</summary>
    private ClusterMap RequireMap() =>
        node.Map is not { } map ? throw Error(NodeErrorCode.Unavailable, "this node has no cluster map yet")
        : map.ClusterVersion >= ClusterVersions.Snapshots ? map
        : throw new NodeException(new NodeError(NodeErrorCode.FailedPrecondition,
            $"a snapshot requires cluster version {ClusterVersions.Snapshots}, but the cluster has version "
            + $"{map.ClusterVersion}. Run kvctl cluster upgrade") { RetryAfter = TimeSpan.FromMilliseconds(100) });

    private static NodeException Error(NodeErrorCode code, string message) => new(new NodeError(code, message));
}
