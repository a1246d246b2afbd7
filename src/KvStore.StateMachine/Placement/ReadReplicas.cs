using KvStore.Raft;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.StateMachine.Placement;

/// <summary>
/// Keeps one permanent learner in each read region of a group's policy, unless a voter serves the reads there. No
/// quorum depends on such a replica, so it is replaced by removing it and adding another.
/// </summary>
internal static class ReadReplicas
{
    /// <summary>The read regions in which the group has no replica.</summary>
    public static IEnumerable<string> MissingRegions(ClusterMap map, GroupDescriptor group) =>
        group.Placement.ReadRegions.Except(
            group.Replicas.Where(replica => !map.IsLost(replica)).Select(replica => map.Find(replica.Node)!.Region));

    /// <summary>Returns the next read replica to remove or to add, or null.</summary>
    public static MoveReplica? Next(ClusterMap map, GroupDescriptor group, ReplicaTargets targets, NodeLiveness silence)
    {
        // Remove a read replica only while all voters respond. Otherwise the group's leader would postpone the removal,
        // and the planner would then cancel it.
        if (group.Voters.All(voter => silence.IsLive(voter, map))
            && group.Replicas.FirstOrDefault(replica => replica.IsReadReplica && MustGo(replica)) is { } surplus)
            return ReplicaTargets.Move(group, surplus, NodeId.None);
        return MissingRegions(map, group).Select(region => targets.ForReads(group, region))
            .FirstOrDefault(node => node is not null) is { } target
            ? new MoveReplica { GroupId = group.Id.Value, ToNode = target.Value, ReadReplica = true } : null;

        bool MustGo(ReplicaDescriptor replica) => map.IsLost(replica)
            || map.Find(replica.Node) is not { State: NodeState.Active, Region: var region }
            || !group.Placement.ReadRegions.Contains(region)
            || group.Replicas.Any(other => other != replica && !map.IsLost(other)
                && map.Find(other.Node)!.Region == region)
            || (silence.Of(replica.Node) >= silence.ReplaceAfter && targets.ForReads(group, region) is not null);
    }
}
