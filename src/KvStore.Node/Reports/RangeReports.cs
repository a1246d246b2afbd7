using System.Collections.Concurrent;
using Google.Protobuf;
using KvStore.Node.Calls;
using KvStore.Node.HandOffs;
using KvStore.Node.Measures;
using KvStore.Node.Peer;
using KvStore.Node.Replicas;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Placement;

namespace KvStore.Node.Reports;

/// <summary>Collects the size and load of all ranges from the leaders of their groups. Thread-safe.</summary>
public sealed class RangeReports
{
    private readonly Func<NodeView> _view;
    private readonly GroupCalls _calls;
    private readonly HandOffOperations _handOffs;
    private readonly ConcurrentDictionary<GroupId, RangeHistogramCache> _profiles = [];

    internal RangeReports(Func<NodeView> view, GroupCalls calls, HandOffOperations handOffs) =>
        (_view, _calls, _handOffs) = (view, calls, handOffs);

    /// <summary>
    /// Asks every group's leader. If one does not answer by the deadline, this node's own replica supplies the sizes,
    /// and without a replica the group's ranges are missing from the result.
    /// </summary>
    public Task<IReadOnlyDictionary<RangeId, RangeReport>> ReadAsync(MonotonicTime deadline)
    {
        var reports = new TaskCompletionSource<IReadOnlyDictionary<RangeId, RangeReport>>(
            TaskCreationOptions.RunContinuationsAsynchronously);
        if (_view().Map is { } map) Collect(map, deadline, reports.SetResult);
        else reports.SetResult(new Dictionary<RangeId, RangeReport>());
        return reports.Task;
    }

    /// <summary>Does the same as <see cref="ReadAsync"/> for the ranges of this map, and calls back once.</summary>
    internal void Collect(ClusterMap map, MonotonicTime deadline,
        Action<IReadOnlyDictionary<RangeId, RangeReport>> completed)
    {
        var (answers, left) = (new GroupStatistics[map.Groups.Count], map.Groups.Count);
        foreach (var (index, group) in map.Groups.Index())
        {
            _calls.ReadStatistics(group.Id, deadline,
                (_, result, error) => Answered(index, error is null ? result.Response : null));
        }

        void Answered(int index, byte[]? response)
        {
            answers[index] = response is not null ? GroupStatistics.Parser.ParseFrom(response)
                : _view().Find(map.Groups[index].Id) is { } replica ? Describe(replica) : new GroupStatistics();
            if (Interlocked.Decrement(ref left) > 0) return;
            var reports = new Dictionary<RangeId, RangeReport>();
            // During a move, two groups may report the same range. Use the report whose epoch matches the map.
            foreach (var group in answers)
                foreach (var range in group.Ranges)
                    if (map.Find(new RangeId(range.RangeId))?.Epoch == range.Epoch)
                        reports[new RangeId(range.RangeId)] = RangeStatisticsCodec.ToReport(range, group);
            completed(reports);
        }
    }

    /// <summary>Adds reads that a caller has served in one batch to the load of their range.</summary>
    internal RequestSelection CountReads(RangeDescriptor range, int reads) =>
        _view().Find(range.Group)?.Load.Count(range.Id, reads) ?? default;

    /// <summary>Answers a statistics request from another node or from this node.</summary>
    /// <exception cref="NodeException">This node does not lead the group.</exception>
    internal CommandResult Answer(GroupId group) => _view().Find(group) switch
    {
        { View.IsLeader: true } leader => new(CommandStatus.Ok, default) { Response = Describe(leader).ToByteArray() },
        var other => throw new NodeException(other?.NotLeaderError()
            ?? new NodeError(NodeErrorCode.NotLeader, $"this node has no replica of group {group}")),
    };

    private GroupStatistics Describe(GroupReplica replica)
    {
        var (role, machine) = (replica.View, replica.Machine);
        var group = new GroupStatistics
        {
            LeaderNode = role.Leader.Value, FromLeader = role.IsLeader,
            Utilization = (float)replica.Utilization.Highest, ApplyBound = replica.Utilization.IsApplyBound,
        };
        var profiles = role.IsLeader && machine is not null && _view().Map is { } map
            ? _profiles.GetOrAdd(replica.Group, static _ => new()).Of(machine.Owned, map, replica.Load) : [];
        foreach (var unled in _profiles.Keys.Where(id => _view().Find(id)?.View.IsLeader != true))
            _profiles.TryRemove(unled, out _);
        var moving = machine?.HandOffs.Outgoing?.HandOff;
        foreach (var owned in machine?.Owned.All ?? [])
        {
            var id = owned.Descriptor.Id;
            var range = new RangeStatistics
            {
                RangeId = id.Value, Epoch = owned.Descriptor.Epoch, Keys = owned.Store.Keys, Bytes = owned.Store.Bytes,
                Revision = owned.Store.Revision.Value, HasHistory = owned.Store.CompactRevision < owned.Store.Revision,
                Sampling = !profiles.TryGetValue(id, out var profile) || replica.Load.IsSampling(id),
                PartsPerSecond = (float)replica.Load.PartRateOf(id),
                ReadsPerSecond = (float)replica.Load.ReadRateOf(id),
                BlockingBackup =
                    owned.Held.Holds.FirstOrDefault(hold => !hold.IsLost && !hold.FollowsMoves)?.Name ?? "",
            };
            if (profile is not null) RangeStatisticsCodec.Add(range, profile);
            if (role.IsLeader && replica.Load.RateOf(id) is { } rate) range.OperationsPerSecond = rate;
            if (moving?.Sources.Any(source => source.Id == id) == true && _handOffs.ProgressOf(moving.Id) is { } copy)
                range.Copy = new()
                {
                    BytesCopied = copy.BytesCopied, BytesTotal = copy.BytesTotal, Closed = copy.IsClosed,
                };
            group.Ranges.Add(range);
        }
        return group;
    }
}
