using KvStore.Node.Consensus;
using KvStore.Node.Replicas;
using KvStore.Raft;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Membership;

/// <summary>
/// What the leader of the meta group does about where replicas are: it asks <see cref="NextChange"/>, and proposes
/// that. The groups' own leaders carry it out (<see cref="MemberDuties"/>).
/// </summary>
internal sealed class PlacementDuties(GroupReplica replica, DriverServices services, FollowerProgress followers)
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(200);
    /// <summary>A proposal that has not shown its effect by then is made again; apply decides.</summary>
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(2);

    private MonotonicTime _next;
    private ulong _proposedAt;

    public void Run(RaftNode raft, ProposalQueue proposals, MonotonicTime now)
    {
        if (replica.Group != GroupId.Meta || now < _next || raft.Role != RaftRole.Leader) return;
        _next = now + Interval;
        if (replica.Machine?.Map is not { ClusterVersion: >= ClusterVersions.ChangingMap } map
            || map.Revision == _proposedAt
            // Before that everybody seems to live.
            || followers.LeadsFor(now) < services.Options.ElectionTimeoutMax)
            return;
        if (Next(map, now) is not { } change) return;
        // The map has another revision as soon as this is applied; until then nothing else is wished for.
        _proposedAt = map.Revision;
        var command = new GroupCommand { ChangeClusterMap = change };
        proposals.Add(new GroupProposal(command, now + Patience, (_, _, error) =>
        {
            if (error is not null) Interlocked.CompareExchange(ref _proposedAt, 0, map.Revision);
        }));
    }

    private ChangeClusterMap? Next(ClusterMap map, MonotonicTime now)
    {
        var options = services.Options;
        return map.ReplicasPerGroup == 0
            ? new ChangeClusterMap { ReplicasPerGroup = (uint)options.ReplicasPerGroup }
            : NextChange.Of(
                map, new NodeSilence(node => SilenceOf(map, node, now), options.ElectionTimeoutMax,
                    options.MoveBackAfter, options.ReplaceSilentAfter));
    }

    /// <summary>What the map cannot know: null when the change may be proposed.</summary>
    public NodeError? Refusal(ChangeClusterMap change, ClusterMap map, MonotonicTime now)
    {
        var (id, incarnation) = change.ReplaceNode is { } replace ? (replace.NodeId, replace.Incarnation)
            : change.AddNode is { } add ? (add.NodeId, add.Incarnation) : default;
        if (map.Find(new NodeId(id)) is not { IsExpected: false } node
            || node.Incarnation.Span.SequenceEqual(incarnation.Span))
            return null;
        if (CheckDown(map, node.Id, now) is { } error) return error;
        // Its place is given by a command alone: a directory that is only not there at the moment would lose it.
        return change.AddNode is null ? null
            : new NodeError(NodeErrorCode.NotFound, $"node {node.Id} was wiped: kvctl node replace {node.Id}");
    }

    /// <summary>Returns why the node cannot be replaced now, or null if it has joined before and is down.</summary>
    public NodeError? CheckReplaceable(ClusterMap map, NodeId node, MonotonicTime now) => map.Find(node) switch
    {
        null => new NodeError(NodeErrorCode.NotFound, $"there is no node {node}"),
        { IsExpected: true } expected => new NodeError(NodeErrorCode.FailedPrecondition,
            $"node {node} has not joined yet and cannot be replaced; it is expected at {expected.ClientAddress} and "
            + $"{expected.PeerAddress}"),
        _ => CheckDown(map, node, now),
    };

    /// <summary>Returns an error unless the node has been unresponsive for a full election timeout.</summary>
    private NodeError? CheckDown(ClusterMap map, NodeId node, MonotonicTime now)
    {
        if (followers.LeadsFor(now) < services.Options.ElectionTimeoutMax)
            return new NodeError(NodeErrorCode.Unavailable,
                "the leader of the meta group was just elected and does not know yet which nodes are alive; try again");
        if (SilenceOf(map, node, now) < services.Options.ElectionTimeoutMax)
            return new NodeError(NodeErrorCode.FailedPrecondition,
                $"node {node} is alive, and only a node that has lost its data can be replaced. To retire a running "
                + "node, drain and remove it");
        return null;
    }

    /// <summary>Every node has a replica of the meta group, which answers its leader.</summary>
    private TimeSpan SilenceOf(ClusterMap map, NodeId node, MonotonicTime now) =>
        node == services.Options.Id ? TimeSpan.Zero
            : map.Find(GroupId.Meta)!.Replicas.Where(member => member.Node == node && !map.IsLost(member))
                .Select(member => followers.SilenceOf(member.Id, now)).DefaultIfEmpty(TimeSpan.MaxValue).Min();
}
