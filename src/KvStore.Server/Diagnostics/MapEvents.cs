using KvStore.Raft;
using KvStore.StateMachine.Placement;

namespace KvStore.Server.Diagnostics;

/// <summary>Describes the differences between two cluster maps that concern an operator. It names no keys.</summary>
internal static class MapEvents
{
    public static IEnumerable<JournalRecord> Between(ClusterMap before, ClusterMap after) =>
    [
        .. after.Recoveries.Skip(before.Recoveries.Count).Select(recovery => new JournalRecord(JournalKind.Repair,
            "The cluster was recovered from a loss of quorum."
            + (recovery.LostNodes.Count == 0 ? "" : $" Lost nodes: {string.Join(", ", recovery.LostNodes)}"))),
        .. from node in before.Nodes.Concat(after.Nodes).Select(each => each.Id).Distinct()
           from change in OfNode(before.Find(node), after.Find(node))
           select new JournalRecord(JournalKind.Membership, $"Node {node} {change}") { Node = node.Value },
        .. from id in before.Groups.Concat(after.Groups).Select(each => each.Id).Distinct()
           from change in OfGroup(id, before.Find(id), after.Find(id))
           select change with { Group = id.Value },
        .. after.HandOffs.Concat(after.EndedHandOffs)
            .Where(handOff => before.FindHandOff(handOff.Id)?.Phase != handOff.Phase).Select(OfHandOff),
        .. after.ClusterVersion == before.ClusterVersion ? (JournalRecord[])[]
            : [new(JournalKind.Membership, $"The cluster version was raised to {after.ClusterVersion}")],
    ];

    private static IEnumerable<string> OfNode(NodeDescriptor? before, NodeDescriptor? after)
    {
        if (after is null) yield return "was removed";
        else if (before is null || before.IsExpected != after.IsExpected)
            yield return $"{(after.IsExpected ? "is expected to join" : "joined")} at {after.ClientAddress}";
        else
        {
            if (before.LostReplica != after.LostReplica)
                yield return after.IsGivenUp ? "was declared lost" : "was replaced with an empty data directory";
            if (before.State != after.State)
                yield return after.State switch
                {
                    NodeState.Draining => "is being drained",
                    NodeState.Leaving => "is being drained and will be removed",
                    _ => "is no longer being drained",
                };
            if (before.LeadersEvicted != after.LeadersEvicted)
                yield return after.LeadersEvicted ? "has its leaders evicted by an operator" : "may lead again";
            if ((before.ClientAddress, before.PeerAddress) != (after.ClientAddress, after.PeerAddress))
                yield return $"now has the addresses {after.ClientAddress} and {after.PeerAddress}";
            if ((before.Region, before.Zone) != (after.Region, after.Zone))
                yield return $"is now in region \"{after.Region}\" and zone \"{after.Zone}\"";
        }
    }

    private static IEnumerable<JournalRecord> OfGroup(GroupId id, GroupDescriptor? before, GroupDescriptor? after)
    {
        if (ReferenceEquals(before, after)) return [];
        if (after is null) return [new(JournalKind.Membership, $"Group {id} was removed")];
        if (before is not null) return OfReplicas(before, after);
        var nodes = string.Join(", ", after.Replicas.Select(replica => replica.Node));
        return [new(JournalKind.Membership, $"Group {id} was created on nodes {nodes}")];
    }

    private static IEnumerable<JournalRecord> OfReplicas(GroupDescriptor before, GroupDescriptor after)
    {
        foreach (var planned in Except(after.Wanted, [.. before.Wanted, .. before.Replicas]))
        {
            if (before.Replicas.Any(replica => replica.Node == planned.Node))
                yield return Describe(planned, "is being rebuilt") with { Kind = JournalKind.Repair };
            else
                yield return Describe(planned, Except(after.Replicas, after.Wanted).FirstOrDefault() is { } leaving
                    ? $"is being built, in place of the one on node {leaving.Node}" : "is being built");
        }
        foreach (var cancelled in Except(before.Wanted, [.. before.Replicas, .. after.Wanted, .. after.Replicas]))
            yield return Describe(cancelled, "is no longer wanted");
        foreach (var removed in Except(before.Replicas, after.Replicas)) yield return Describe(removed, "was removed");
        foreach (var replica in after.Replicas)
            if (!before.Replicas.Any(old => old.Id == replica.Id && RoleOf(old) == RoleOf(replica)))
                yield return Describe(replica, $"is now a {RoleOf(replica)}");

        JournalRecord Describe(ReplicaDescriptor replica, string change) =>
            new(JournalKind.Membership, $"The replica of group {after.Id} on node {replica.Node} {change}")
            {
                Node = replica.Node.Value,
            };
    }

    private static JournalRecord OfHandOff(HandOff handOff)
    {
        var (source, target) = (handOff.SourceGroup, handOff.TargetGroup);
        var subject = handOff switch
        {
            { IsMerge: true } =>
                $"The merge of ranges {handOff.Source.Id} and {handOff.Sources[1].Id} into range {handOff.Moved.Id}",
            { Kept: { } kept } => $"The split of range {handOff.Source.Id} into range {kept.Id} in group {source} and "
                + $"range {handOff.Moved.Id} in group {target}",
            _ => $"The move of range {handOff.Source.Id} from group {source} to group {target}",
        };
        var change = handOff.Phase switch
        {
            HandOffPhase.Copying => handOff.Reason.Length == 0 ? "began" : $"began: {handOff.Reason}",
            HandOffPhase.Committed => "was committed",
            _ => $"was aborted: {handOff.AbortReason}",
        };
        return new JournalRecord(JournalKind.Move, $"{subject} {change}")
        {
            Group = source.Value, TargetGroup = source == target ? null : target.Value,
        };
    }

    private static IEnumerable<ReplicaDescriptor> Except(IEnumerable<ReplicaDescriptor> replicas,
        IReadOnlyList<ReplicaDescriptor> others) =>
        replicas.ExceptBy(others.Select(other => other.Id), each => each.Id);

    private static string RoleOf(ReplicaDescriptor replica) =>
        replica.IsReadReplica ? "read replica" : replica.Kind == ReplicaKind.Voter ? "voter" : "learner";
}
