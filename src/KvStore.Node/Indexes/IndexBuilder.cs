using System.Collections.Concurrent;
using Google.Protobuf;
using KvStore.Node.Calls;
using KvStore.Node.Keyspaces;
using KvStore.Node.Peer;
using KvStore.Node.Replicas;
using KvStore.Node.SnapshotReads;
using KvStore.Node.Time;
using KvStore.Node.Workers;
using KvStore.Node.Writes;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Standby;
using KvStore.Storage.Engine;
using Microsoft.Extensions.Logging;

namespace KvStore.Node.Indexes;

/// <summary>
/// Builds indexes on the leader of the meta group. A build covers the prefix in key order with idempotent steps, and
/// saves its position in the cluster map from time to time, so that the next leader continues from there. Thread-safe.
/// </summary>
internal sealed class IndexBuilder(ReplicaRegistry replicas, GroupCalls calls, KeyspaceOperations keyspaces,
    ConsistentReads reads, StandbyIndexes standby, BuildPace pace, ITimeSource time, Func<bool> isStopping,
    NodeFailure failure, ILogger logger)
{
    private static readonly TimeSpan CallTimeout = TimeSpan.FromSeconds(10);

    /// <summary>The interval at which a build saves its position. Each save is a revision of the cluster map.</summary>
    private static readonly TimeSpan SaveInterval = TimeSpan.FromSeconds(2);

    private readonly ConcurrentDictionary<KeyspaceId, bool> _running = [];

    private MonotonicTime Deadline => time.Now + CallTimeout;

    /// <summary>The cluster map, or null unless this node should build indexes.</summary>
    private ClusterMap? LeaderMap => replicas.View.Find(GroupId.Meta) is { View.IsLeader: true, StoppedReason: null }
        && !isStopping() && failure.Exception is null && replicas.View.Map is { } map
        && (map.Role is null or { Kind: ClusterRoleKind.Primary } || GroupRole.IsStandby(map.Role)) ? map : null;

    /// <summary>Starts the builds that should be running.</summary>
    public void StartBuilds()
    {
        foreach (var index in LeaderMap?.Indexes ?? [])
            if (index.State == IndexState.Building && _running.TryAdd(index.Id, true)) _ = RunAsync(index);
    }

    private async Task RunAsync(IndexDescriptor index)
    {
        try
        {
            await BuildAsync(index.Progress.Clone());
        }
        catch (Exception e)
        {
            failure.Report("index builder", e);
        }
        _running.TryRemove(index.Id, out _);
    }

    private async Task BuildAsync(IndexProgress progress)
    {
        var (limit, saveAt, lastError) = (pace.StepRecordsMax, time.Now + SaveInterval, "");
        var needsEstimate = progress.RecordsEstimate == 0;
        while (LeaderMap is { } map
            && map.FindIndex(new KeyspaceId(progress.IndexId)) is { State: IndexState.Building } index)
        {
            try
            {
                if (index.NeedsRebuild) await ReplaceAsync(map, index);
                else if (progress.Phase == IndexPhase.Building && time.Now < saveAt)
                    await StepAsync(map, index, progress, limit);
                else if (progress.Phase == IndexPhase.Building && needsEstimate)
                {
                    // Count only once, so that a prefix that is too large to be counted in time is still built.
                    needsEstimate = false;
                    progress.RecordsEstimate = progress.Records + await CountAsync(index, RestOf(index, progress));
                }
                else
                {
                    await SaveAsync(index, progress);
                    saveAt = time.Now + SaveInterval;
                }
            }
            catch (NodeException e) when (e.Error.Code == NodeErrorCode.InvalidArgument && limit > 1)
            {
                // The records are too large for one command.
                limit /= 2;
            }
            catch (NodeException e)
            {
                if (e.Error.Code != NodeErrorCode.EpochNotMatch && e.Message != lastError)
                    IndexLogMessages.BuildDelayed(logger, IndexName.Of(index.Definition), lastError = e.Message);
                await pace.AfterErrorAsync();
            }
        }
    }

    /// <summary>Indexes the next records, and updates <paramref name="progress"/>.</summary>
    private async Task StepAsync(ClusterMap map, IndexDescriptor index, IndexProgress progress, int limit)
    {
        var rest = RestOf(index, progress);
        var range = map.Resolve(new KeyspaceId(index.Definition.KeyspaceId), rest.Start.Span)!;
        var keys = SnapshotMessages.IntervalOf(rest.Within(range.Keys));
        var step = new IndexStep
        {
            IndexId = index.Id.Value, Route = SnapshotMessages.RouteOf(range), Start = keys.Start, End = keys.End,
            Limit = (uint)limit,
        };
        var started = time.Now;
        var isStandby = GroupRole.IsStandby(map.Role);
        var result = isStandby ? await standby.BuildStepAsync(map, index, rest.Within(range.Keys), Deadline)
            : await IndexSteps.RunAsync(calls, range.Group, step, Deadline);
        if (result is null)
        {
            await pace.UntilAsync(() => replicas.View.Map != map);
            return;
        }
        progress.Records += (ulong)result.Records;
        if (result.Failure is not null) (progress.Phase, progress.Failure) = (IndexPhase.Failed, result.Failure);
        else if (result.NextKey is null && range.Keys.Covers(rest))
            (progress.Phase, progress.NextKey) = (IndexPhase.Ready, ByteString.Empty);
        else
        {
            progress.NextKey = result.NextKey ?? keys.End;
            // A build for which writes are waiting runs at full speed. So does one between the steps of a follower.
            if (!index.RefusesNewValues && !isStandby) await pace.AfterStepAsync(result.Records, time.Now - started);
        }
    }

    private async Task SaveAsync(IndexDescriptor index, IndexProgress progress)
    {
        await keyspaces.ChangeAsync(new() { SetIndexProgress = progress.Clone() }, Deadline);
        var name = IndexName.Of(index.Definition);
        if (progress.Phase == IndexPhase.Ready) IndexLogMessages.Built(logger, name, progress.Records);
        else if (progress.Phase == IndexPhase.Failed) IndexLogMessages.BuildFailed(logger, name);
    }

    private async Task<ulong> CountAsync(IndexDescriptor index, KeyBounds keys) => (ulong)await reads.RunUncheckedAsync(
        attempt => attempt.CountAsync(new KeyspaceId(index.Definition.KeyspaceId), keys), Deadline);

    private static KeyBounds RestOf(IndexDescriptor index, IndexProgress progress) =>
        index.Schema.Records.Within(new(progress.NextKey.Memory, default));

    private async Task ReplaceAsync(ClusterMap map, IndexDescriptor index)
    {
        if (index.IsEnforced)
        {
            // The groups of the records must refuse new values before the old entries disappear.
            var keyspace = new KeyspaceId(index.Definition.KeyspaceId);
            var copy = new GroupCommand { SetIndexes = IndexTable.CopyOf(map, keyspace) };
            var groups = map.Ranges.Concat(map.HandOffs.Select(handOff => handOff.Moved))
                .Where(range => range.Keyspace == keyspace && range.Keys.Overlaps(index.Schema.Records))
                .Select(range => range.Group).Distinct();
            await Task.WhenAll(groups.Select(group =>
                CallTasks.AskAsync(done => calls.Call(group, copy, Deadline, CallRetry.UntilAnswered, done))));
        }
        await keyspaces.ChangeAsync(IndexOperations.Replacement(map, index), Deadline);
        IndexLogMessages.Rebuilding(logger, IndexName.Of(index.Definition));
    }
}
