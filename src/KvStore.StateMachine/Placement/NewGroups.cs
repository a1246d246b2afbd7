using KvStore.Raft;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.StateMachine.Placement;

/// <summary>Decides whether the cluster needs another data group, and where its replicas go. Pure functions.</summary>
internal static class NewGroups
{
    /// <summary>
    /// Fewer replicas per node leave too few ways to even out the load. Each further replica costs a record store and
    /// heartbeats, and makes the batches smaller.
    /// </summary>
    public const int ReplicasPerNode = 4;

    /// <summary>
    /// Returns the next group to add, or null if the cluster has enough groups or must repair a group first. The caller
    /// checks whether balancing is on.
    /// </summary>
    /// <param name="map">The newest cluster map.</param>
    /// <param name="isLive">Whether a node responds.</param>
    public static AddGroup? Next(ClusterMap map, Func<NodeId, bool> isLive)
    {
        if (map.ClusterVersion < ClusterVersions.MovingRanges) return null;
        var data = DataGroups(map);
        var hosts = Hosts(map, isLive).Select(node => node.Id).ToHashSet();
        var replicas = ReplicasPerGroup(map);
        // While every node holds a replica of every group, another group adds no capacity.
        if (hosts.Count <= replicas) return null;
        // The groups of etcd keyspaces take no ranges, so they do not count towards the target.
        if (data.Count >= GroupChanges.DataGroupsMax
            || data.Count(group => !map.IsDedicated(group.Id)) >= hosts.Count * ReplicasPerNode / replicas)
            return null;
        var isHealthy = data.All(group => group.Replicas.Count >= replicas
            && group.Replicas.All(replica => hosts.Contains(replica.Node) && !map.IsLost(replica)));
        return isHealthy ? Place(map, isLive) : null;
    }

    /// <summary>
    /// Chooses the id and the nodes of one more group: first by zone, then by the number of replicas on each node. The
    /// result is refused by <see cref="GroupChanges.Add"/> if the cluster cannot have another group.
    /// </summary>
    /// <param name="map">The newest cluster map.</param>
    /// <param name="isLive">Whether a node responds. Code that runs during apply must count every node as live.</param>
    public static AddGroup Place(ClusterMap map, Func<NodeId, bool> isLive)
    {
        var data = DataGroups(map);
        var hosts = Hosts(map, isLive);
        var members = data.Select(group => group.Wanted.Count > 0 ? group.Wanted : group.Replicas).ToList();
        var held = members.SelectMany(replicas => replicas).ToLookup(replica => replica.Node);
        var chosen = new List<NodeDescriptor>();
        while (chosen.Count < Math.Min(ReplicasPerGroup(map), hosts.Count))
            chosen.Add(hosts.Where(node => !chosen.Contains(node))
                .OrderBy(node => chosen.Count(other => other.Zone == node.Zone))
                .ThenBy(node => held[node.Id].Count()).First());
        // The replica with the lowest id is a group's first leader.
        var led = members.Select(replicas => replicas.MinBy(replica => replica.Id)!).ToLookup(replica => replica.Node);
        return new AddGroup
        {
            GroupId = GroupChanges.NextId(map).Value,
            Nodes = { chosen.OrderBy(node => led[node.Id].Count()).Select(node => node.Id.Value) },
        };
    }

    private static List<GroupDescriptor> DataGroups(ClusterMap map) =>
        [.. map.Groups.Where(group => group.Id != GroupId.Meta)];

    /// <summary>A node learns of a new group through its replica of the meta group, so it needs one first.</summary>
    private static List<NodeDescriptor> Hosts(ClusterMap map, Func<NodeId, bool> isLive) =>
    [
        .. map.Nodes.Where(node => GroupChanges.CanHost(node) && isLive(node.Id)
            && map.Find(GroupId.Meta)!.Replicas.Any(replica => replica.Node == node.Id && !map.IsLost(replica))),
    ];

    /// <summary>The map stores the number only after the first leader at cluster version 2 has proposed it.</summary>
    private static int ReplicasPerGroup(ClusterMap map) =>
        map.ReplicasPerGroup > 0 ? map.ReplicasPerGroup : DataGroups(map).Max(group => group.Replicas.Count);
}
