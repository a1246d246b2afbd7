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
        var isHealthy = data.All(group => group.Voters.Count() >= VotersOf(map, group.Placement)
            && group.Replicas.All(replica => hosts.Contains(replica.Node) && !map.IsLost(replica)));
        if (!isHealthy || data.Count >= GroupChanges.DataGroupsMax || map.Policies.Misplaced.Count > 0) return null;
        // The groups of etcd keyspaces take no ranges, so they do not count towards the target.
        var policies = map.Keyspaces.Where(keyspace => keyspace is { IsEtcd: false, Drop: null }
            && keyspace.Id != KeyspaceId.System).Select(keyspace => keyspace.Placement).Distinct().ToList();
        return policies.Find(NeedsGroup) is { } needy ? Place(map, isLive, needy) : null;

        // The policies divide the replicas of their nodes equally among themselves.
        bool NeedsGroup(PlacementPolicy policy)
        {
            var (layout, voters) = (VoterLayout.Of(map, policy), VotersOf(map, policy));
            var nodes = hosts.Count(node => layout.Allows(node) && !layout.IsForReads(node));
            // While every node holds a replica of every group, another group adds no capacity.
            return nodes > voters && data.Count(group => !map.IsDedicated(group.Id) && group.Placement == policy)
                < nodes * ReplicasPerNode / voters / policies.Count;
        }
    }

    /// <summary>
    /// Chooses the id and the nodes of one more group: first by layout, then by the number of replicas on each node.
    /// The result is refused by <see cref="GroupChanges.Add"/> if the cluster cannot have another group.
    /// </summary>
    /// <param name="map">The newest cluster map.</param>
    /// <param name="isLive">Whether a node responds. Code that runs during apply must count every node as live.</param>
    /// <param name="policy">The policy of the group.</param>
    public static AddGroup Place(ClusterMap map, Func<NodeId, bool> isLive, PlacementPolicy policy)
    {
        var members = DataGroups(map).Select(group => group.Wanted.Count > 0 ? group.Wanted : group.Replicas).ToList();
        var held = members.SelectMany(replicas => replicas).ToLookup(replica => replica.Node);
        var chosen = VoterLayout.Of(map, policy with { Replicas = VotersOf(map, policy) })
            .Choose([.. Hosts(map, isLive).Select(node => node.Id).OrderBy(node => held[node].Count())]);
        // The replica with the lowest id is a group's first leader.
        var led = members.Select(replicas => replicas.MinBy(replica => replica.Id)!).ToLookup(replica => replica.Node);
        return new AddGroup
        {
            GroupId = GroupChanges.NextId(map).Value, Placement = policy.ToRecord(),
            Nodes =
            {
                chosen.OrderBy(node => (policy.RankOf(map.Find(node)!.Region), led[node].Count()))
                    .Select(node => node.Value),
            },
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
    private static int VotersOf(ClusterMap map, PlacementPolicy policy) =>
        map.VotersOf(policy) is > 0 and var voters ? voters : DataGroups(map).Max(group => group.Replicas.Count);
}
