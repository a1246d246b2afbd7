using KvStore.Node.Balancing;
using KvStore.Node.Calls;
using KvStore.Node.Consensus;
using KvStore.Node.Replicas;
using KvStore.Raft;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Membership;

/// <summary>
/// Runs on the leader of the meta group, and proposes the replica placement changes that <see cref="MapChangePlanner"/>
/// selects. The leader of each affected group carries them out (<see cref="MembershipTasks"/>). The placement of ranges
/// in groups is handled separately (<see cref="BalancingTasks"/>).
/// </summary>
internal sealed class PlacementTasks(GroupReplica replica, DriverServices services, FollowerProgress followers,
    Balancer balancer, GroupCalls calls)
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(200);
    /// <summary>
    /// The timeout of a proposal. A failed proposal is repeated, which is safe because changes are validated when they
    /// are applied.
    /// </summary>
    private static readonly TimeSpan TimeLimit = TimeSpan.FromSeconds(2);

    private readonly BalancingTasks _balancing = new(replica, services, followers, balancer);
    private readonly LeaseOwnershipCheck _leaseOwners = new(calls);
    /// <summary>
    /// The meta group's replicas that this leader has seen, except lost ones. A node cannot answer heartbeats while its
    /// replica is reseeded, so the old replica's last response must still count.
    /// </summary>
    private readonly HashSet<ReplicaDescriptor> _seenMembers = [];
    private MonotonicTime _next;
    private ulong _proposedAt;

    public void Run(RaftNode raft, ProposalQueue proposals, MonotonicTime now)
    {
        _balancing.Run(raft, now);
        if (replica.Group != GroupId.Meta || now < _next || raft.Role != RaftRole.Leader) return;
        _next = now + Interval;
        if (replica.Machine?.Map is not { } map) return;
        _seenMembers.UnionWith(map.Find(GroupId.Meta)!.Replicas);
        _seenMembers.RemoveWhere(map.IsLost);
        if (map.Revision == _proposedAt
            // Wait for one election timeout after becoming the leader, because until then every node appears to be
            // alive.
            || followers.LeadsFor(now) < services.Options.ElectionTimeoutMax)
            return;
        if (Next(map, now) is not { } change) return;
        // Applying the change raises the map's revision. No other change is proposed until then.
        _proposedAt = map.Revision;
        var command = new GroupCommand { ChangeClusterMap = change };
        proposals.Add(new GroupProposal(command, now + TimeLimit, (_, _, error) =>
        {
            if (error is not null) Interlocked.CompareExchange(ref _proposedAt, 0, map.Revision);
        }));
    }

    private ChangeClusterMap? Next(ClusterMap map, MonotonicTime now)
    {
        var options = services.Options;
        if (map.ReplicasPerGroup == 0)
            return new ChangeClusterMap { ReplicasPerGroup = (uint)options.ReplicasPerGroup };
        var isAwaitingAnswer = false;
        var liveness = new NodeLiveness(node => SilenceOf(map, node, now), options.ElectionTimeoutMax,
            options.MoveBackAfter, options.ReplaceSilentAfter);
        var change = MapChangePlanner.Of(map, liveness, group =>
        {
            var owns = _leaseOwners.Owns(group, map, now);
            isAwaitingAnswer |= owns is null;
            return owns ?? true;
        });
        // Do not add a group while it is still unknown whether an existing empty group can be reused, because a group
        // can never be removed.
        return isAwaitingAnswer && change?.AddGroup is not null ? null : change;
    }

    /// <summary>
    /// Validates a change against the placement policies, and against the liveness of nodes, which the map does not
    /// record. Returns null if the change may be proposed.
    /// </summary>
    public NodeError? Refusal(ChangeClusterMap change, ClusterMap map, MonotonicTime now)
    {
        if (PolicyRules.Refusal(map, change) is { } reason)
            return new NodeError(NodeErrorCode.FailedPrecondition, reason);
        var (id, incarnation) = change.ReplaceNode is { } replace ? (replace.NodeId, replace.Incarnation)
            : change.AddNode is { } add ? (add.NodeId, add.Incarnation) : default;
        if (map.Find(new NodeId(id)) is not { IsExpected: false } node
            || node.Incarnation.Span.SequenceEqual(incarnation.Span))
            return null;
        if (CheckDown(map, node.Id, now) is { } error) return error;
        // Only an operator's command replaces a node. Otherwise a node whose data directory is temporarily missing
        // would lose its identity.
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

    /// <summary>
    /// Returns how long a node has been unresponsive. Every node has a replica of the meta group, except while it
    /// joins or is reseeded, so that group's heartbeat responses show whether the node is alive.
    /// </summary>
    private TimeSpan SilenceOf(ClusterMap map, NodeId node, MonotonicTime now) =>
        node == services.Options.Id ? TimeSpan.Zero
            : map.Find(GroupId.Meta)!.Replicas.Concat(_seenMembers)
                .Where(member => member.Node == node && !map.IsLost(member))
                .Select(member => followers.SilenceOf(member.Id, now)).DefaultIfEmpty(TimeSpan.MaxValue).Min();
}
