using Google.Protobuf;
using KvStore.Node.Calls;
using KvStore.Node.HandOffs;
using KvStore.Node.Peer;
using KvStore.Node.Replicas;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Placement;

namespace KvStore.Node.Measures;

/// <summary>Collects the size and load of all ranges from the leaders of their groups. Thread-safe.</summary>
public sealed class RangeReports
{
    private readonly Func<NodeView> _view;
    private readonly GroupCalls _calls;
    private readonly NodeHandOffs _handOffs;

    internal RangeReports(Func<NodeView> view, GroupCalls calls, NodeHandOffs handOffs) =>
        (_view, _calls, _handOffs) = (view, calls, handOffs);

    /// <summary>
    /// Asks every group's leader. If one does not answer by the deadline, this node's own replica supplies the sizes,
    /// and without a replica the group's ranges are missing from the result.
    /// </summary>
    public async Task<IReadOnlyDictionary<RangeId, RangeReport>> ReadAsync(MonotonicTime deadline)
    {
        var reports = new Dictionary<RangeId, RangeReport>();
        if (_view().Map is not { } map) return reports;
        foreach (var group in await Task.WhenAll(map.Groups.Select(group => AskAsync(group.Id, deadline))))
        {
            // During a move, two groups may report the range.
            foreach (var range in group.Ranges.Where(each => map.Find(new RangeId(each.RangeId))?.Epoch == each.Epoch))
                reports[new RangeId(range.RangeId)] = new RangeReport(range.Keys, range.Bytes,
                    range.HasOperationsPerSecond ? range.OperationsPerSecond : null, new NodeId(group.LeaderNode),
                    range.Copy is { } copy ? new CopyProgress(copy.BytesCopied, copy.BytesTotal, copy.Closed) : null);
        }
        return reports;
    }

    /// <summary>Adds reads that a caller has served in one batch to the load of their range.</summary>
    public void CountReads(RangeDescriptor range, int reads)
    {
        ArgumentNullException.ThrowIfNull(range);
        _view().Find(range.Group)?.Load.Count(range.Id, reads);
    }

    /// <summary>Answers another node's question, or this node's own.</summary>
    /// <exception cref="NodeException">This node does not lead the group.</exception>
    internal CommandResult Answer(GroupId group) => _view().Find(group) switch
    {
        { View.IsLeader: true } leader => new(CommandStatus.Ok, default) { Response = Describe(leader).ToByteArray() },
        var other => throw new NodeException(other?.NotLeaderError()
            ?? new NodeError(NodeErrorCode.NotLeader, $"this node has no replica of group {group}")),
    };

    private async Task<GroupStatistics> AskAsync(GroupId group, MonotonicTime deadline)
    {
        var answer = new TaskCompletionSource<byte[]?>(TaskCreationOptions.RunContinuationsAsynchronously);
        // A node of an earlier release would take the question for a check of a range.
        if (_view().Map!.ClusterVersion < ClusterVersions.MovingRanges) answer.SetResult(null);
        else _calls.Check(group, new RangeCheck { StatisticsOfGroup = group.Value }, deadline,
            (_, result, error) => answer.SetResult(error is null ? result.Response : null));
        return await answer.Task is { } response ? GroupStatistics.Parser.ParseFrom(response)
            : _view().Find(group) is { } replica ? Describe(replica) : new GroupStatistics();
    }

    private GroupStatistics Describe(GroupReplica replica)
    {
        var (role, machine) = (replica.View, replica.Machine);
        var group = new GroupStatistics { LeaderNode = role.Leader.Value };
        var moving = machine?.HandOffs.Outgoing?.HandOff;
        foreach (var owned in machine?.Owned.All ?? [])
        {
            var id = owned.Descriptor.Id;
            var range = new RangeStatistics
            {
                RangeId = id.Value, Epoch = owned.Descriptor.Epoch, Keys = owned.Store.Keys, Bytes = owned.Store.Bytes,
            };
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
