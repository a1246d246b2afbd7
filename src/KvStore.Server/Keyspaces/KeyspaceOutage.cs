using KvStore.Node;
using KvStore.Raft;
using KvStore.StateMachine.Placement;

namespace KvStore.Server.Keyspaces;

/// <summary>A group without a quorum that keeps a keyspace from serving all its keys, or from being dropped.</summary>
/// <param name="Text">The cause and the remedy.</param>
/// <param name="IsLost">Whether the group has permanently lost all its voters.</param>
internal sealed record KeyspaceOutage(string Text, bool IsLost)
{
    /// <summary>Returns the keyspace's worst outage as far as this node can tell, or null if there is none.</summary>
    /// <param name="node">The local node.</param>
    /// <param name="map">The cluster map.</param>
    /// <param name="keyspace">A keyspace of the map.</param>
    /// <param name="isLeaderless">Whether a group is known to have no leader although its nodes respond.</param>
    public static KeyspaceOutage? Find(KvNode node, ClusterMap map, KeyspaceDescriptor keyspace,
        Func<GroupId, bool> isLeaderless)
    {
        var down = map.Ranges
            .Concat(keyspace.Drop is null ? [] : map.HandOffs.SelectMany(each => each.Sources.Append(each.Moved)))
            .Where(range => range.Keyspace == keyspace.Id).Select(range => map.Find(range.Group)!).Distinct()
            .Where(group => keyspace.Drop?.DoneGroups.Contains(group.Id.Value) != true
                && (!node.ReachesQuorumOf(map, group) || isLeaderless(group.Id))).ToList();
        if (down.Find(group => group.Voters.All(map.IsLost)) is { } lost)
            return new($"group {lost.Id} has lost all its voters. To give up its keys, run kvctl cluster recover "
                + $"--abandon {keyspace.Name}", IsLost: true);
        return down is not [var first, ..] ? null
            : new($"group {first.Id} has no quorum that node {node.Id} can reach. Start the nodes of its voters "
                + $"({string.Join(", ", first.Voters.Select(voter => voter.Node))}), or run kvctl cluster recover if "
                + "they are lost for good", IsLost: false);
    }
}
