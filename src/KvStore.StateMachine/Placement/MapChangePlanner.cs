using KvStore.Raft;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.StateMachine.Placement;

/// <summary>
/// Plans the next change of the cluster map, so that every group ends up with its replicas on live, eligible nodes. It
/// is a pure function, which the meta group's leader calls repeatedly until no change remains.
/// </summary>
internal static class MapChangePlanner
{
    /// <summary>
    /// The maximum number of groups that change their replicas at the same time, so that copying leaves capacity for
    /// client requests.
    /// </summary>
    private const int GroupsAtOnce = 2;

    /// <param name="map">The newest cluster map.</param>
    /// <param name="silence">How long each node has been unresponsive.</param>
    /// <param name="ownsLeases">Whether a group may own leases for other groups' keys. By default none does.</param>
    /// <returns>The next change, or null if none is needed now.</returns>
    public static ChangeClusterMap? Of(ClusterMap map, NodeLiveness silence, Func<GroupId, bool>? ownsLeases = null)
    {
        ownsLeases ??= static _ => false;
        if (TakeBack(map, silence) is { } back) return new ChangeClusterMap { TakeMoveBack = back };
        if (MetaGroupPlanner.Of(map, silence) is { } change) return change;
        if (map.Policies.Next(silence.IsLive, ownsLeases) is { } placed) return placed;
        // Try to add a group before moving replicas, because an empty group puts new nodes to use more cheaply than a
        // move does. NewGroupPlanner adds no group while an existing group needs a repair.
        if (map.Balancing == BalancingMode.On && NewGroupPlanner.Next(map, silence.IsLive) is { } added)
            return NewGroupPlanner.Spare(map, silence.IsLive, PlacementPolicy.FromRecord(added.Placement), ownsLeases)
                is { } spare
                ? new ChangeClusterMap { PlaceGroup = new() { Id = spare.Id.Value, Placement = added.Placement } }
                : new ChangeClusterMap { AddGroup = added };
        var data = map.Groups.Where(group => group.Id != GroupId.Meta).ToList();
        if (data.Count(group => group.Wanted.Count > 0) < GroupsAtOnce && Move(map, data, silence) is { } move)
            return new ChangeClusterMap { MoveReplica = move };
        return map.Nodes.Where(node => node.State == NodeState.Leaving).Select(node => Leave(map, node, silence))
            .FirstOrDefault(each => each is not null);
    }

    /// <summary>
    /// Returns the command that cancels a stuck replica move, or null. A replica counts as failed here if its node is
    /// unresponsive or has lost its disk. A move is cancelled if a new replica fails before it has joined the group. A
    /// move is also cancelled if its next step would remove a replica while a replica that should stay has failed.
    /// </summary>
    private static TakeMoveBack? TakeBack(ClusterMap map, NodeLiveness silence)
    {
        foreach (var group in map.Groups)
            foreach (var wanted in group.Wanted)
                if (IsGone(wanted) && (!ReplicaChanges.HasJoined(group, wanted) || IsRemovalNext(group)))
                    return new TakeMoveBack { GroupId = group.Id.Value, ReplicaId = wanted.Id.Value };
        return null;

        bool IsGone(ReplicaDescriptor wanted) => map.IsLost(wanted)
            || (wanted.Kind == ReplicaKind.Voter && silence.Of(wanted.Node) >= silence.MoveBackAfter);

        bool IsRemovalNext(GroupDescriptor group) => group.Wanted.All(each => ReplicaChanges.HasJoined(group, each)
            || group.Replicas.Any(old => old.Node == each.Node && old.Id < each.Id && !map.IsLost(old)));
    }

    /// <summary>
    /// Returns the next replica move. Repairs take priority over moves that only improve the placement.
    /// </summary>
    private static MoveReplica? Move(ClusterMap map, List<GroupDescriptor> data, NodeLiveness silence)
    {
        // A group without a quorum cannot change its members. A group with a learner left over from a cancelled move is
        // skipped too, because that learner is about to be removed.
        var still = data.Where(group => group.Wanted.Count == 0
            && group.Replicas.All(replica => replica.Kind == ReplicaKind.Voter || replica.IsReadReplica)
            && group.Voters.Count(voter => silence.IsLive(voter, map)) > group.Voters.Count() / 2).ToList();
        var targets = new ReplicaTargets(map, silence);
        var dead = FindDeadNode(map, data, silence);
        return First(group => Count(map, group, targets, silence))
            ?? First(group => ReplaceLost(map, group, silence))
            // A dead voter is replaced even if that violates the placement policy, but a drain waits for a node that
            // satisfies the policy.
            ?? First(group => dead == NodeId.None ? null
                : Replace(map, group, (voter, _) => voter.Node == dead, targets, silence))
            ?? First(group => !group.Voters.Any(IsDraining) ? null : Replace(map, group,
                (voter, target) => IsDraining(voter) && !MustWait(group, voter, target), targets, silence))
            ?? First(group => group.Placement.IsNone ? null
                : Replace(map, group, (voter, target) => targets.EffectOf(group, voter, target) < 0, targets, silence))
            ?? First(group => ReadReplicas.Next(map, group, targets, silence))
            ?? (still.Count == data.Count ? targets.Balance(data) : null);

        MoveReplica? First(Func<GroupDescriptor, MoveReplica?> need) =>
            still.Select(need).FirstOrDefault(move => move is not null);

        bool IsDraining(ReplicaDescriptor voter) => map.Find(voter.Node) is not { State: NodeState.Active };

        // If the remaining nodes can never meet the policy, waiting would block the drain forever.
        bool MustWait(GroupDescriptor group, ReplicaDescriptor voter, NodeId target) =>
            targets.Breaches(group, voter, target)
            && PolicyRules.Shortage(map, group.Placement, PolicyRules.Hosts(map)) is null;
    }

    /// <summary>Rebuilds a lost replica on the same node, once that node is back with an empty disk.</summary>
    private static MoveReplica? ReplaceLost(ClusterMap map, GroupDescriptor group, NodeLiveness silence) =>
        group.Voters.FirstOrDefault(replica => map.IsLost(replica)
            && map.Find(replica.Node) is { State: NodeState.Active } && silence.IsLive(replica.Node)) is { } lost
        ? ReplicaTargets.MoveLost(map, group, lost) : null;

    /// <summary>
    /// Returns the node whose replicas are replaced automatically because it has been unresponsive for too long.
    /// Returns none if a second node is unresponsive too, because the fault may then be in the network, and the live
    /// replicas should stay where they are.
    /// </summary>
    private static NodeId FindDeadNode(ClusterMap map, List<GroupDescriptor> data, NodeLiveness silence)
    {
        var silent = data.SelectMany(group => group.Replicas).Where(replica => !replica.IsReadReplica)
            .Select(replica => replica.Node).Distinct()
            .Where(node => !silence.IsLive(node)).ToList();
        return silent is [var only] && silence.Of(only) >= silence.ReplaceAfter && map.Nodes.Count > 1
            ? only : NodeId.None;
    }

    /// <summary>
    /// Returns a move for the first voter that the predicate selects, or null. The predicate receives each voter and
    /// the best node for its replacement.
    /// </summary>
    private static MoveReplica? Replace(ClusterMap map, GroupDescriptor group,
        Func<ReplicaDescriptor, NodeId, bool> shouldMove, ReplicaTargets targets, NodeLiveness silence)
    {
        foreach (var leaving in group.Voters)
        {
            // Do not move a live voter while another voter is unresponsive.
            if (silence.IsLive(leaving, map) && group.Voters.Any(voter => !silence.IsLive(voter, map))) continue;
            if (targets.For(group, leaving) is { } target && shouldMove(leaving, target))
                return ReplicaTargets.Move(group, leaving, target);
        }
        return null;
    }

    /// <summary>
    /// Adds or removes a voter to reach the configured number. A group has one voter too many if a new replica joined
    /// but the replica that it replaces could not be removed.
    /// </summary>
    private static MoveReplica? Count(
        ClusterMap map, GroupDescriptor group, ReplicaTargets targets, NodeLiveness silence)
    {
        if (map.ReplicasPerGroup == 0) return null;
        var (voters, wanted) = (group.Voters.ToList(), map.VotersOf(group.Placement));
        if (voters.Count < wanted && targets.For(group, null) is { } target)
            return new MoveReplica { GroupId = group.Id.Value, ToNode = target.Value };
        if (voters.Count <= wanted) return null;
        var silent = voters.FindAll(voter => !silence.IsLive(voter, map));
        return silent.Count > 1 ? null
            : ReplicaTargets.Move(group, silent is [var only] ? only : targets.Surplus(group), NodeId.None);
    }

    /// <summary>
    /// Returns the next step in removing a node. Its replica of the meta group is removed last, because the node
    /// receives the cluster map through it.
    /// </summary>
    private static ChangeClusterMap? Leave(ClusterMap map, NodeDescriptor node, NodeLiveness silence)
    {
        var held = map.Groups.Where(
            group => group.Replicas.Concat(group.Wanted).Any(replica => replica.Node == node.Id)).ToList();
        if (held.Count == 0) return new ChangeClusterMap { RemoveNode = node.Id.Value };
        if (held is not [{ Id: var only, Wanted.Count: 0 } meta] || only != GroupId.Meta) return null;
        // Do not remove a live node from the meta group while a voter is unresponsive. The move would only be
        // cancelled, and would block the removal of the unresponsive voter in the meantime.
        if (silence.IsLive(node.Id)
            && meta.Replicas.Any(replica => replica.Kind == ReplicaKind.Voter && !silence.IsLive(replica, map)))
            return null;
        return new ChangeClusterMap { MoveReplica = new MoveReplica { GroupId = only.Value,
            FromReplica = meta.Replicas.First(replica => replica.Node == node.Id).Id.Value } };
    }
}
