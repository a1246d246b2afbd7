using KvStore.Raft;

namespace KvStore.StateMachine.Placement;

/// <summary>
/// Chooses the nodes for a group's replicas. It first spreads them over regions and zones, then balances the load of
/// the nodes, and breaks ties by the hash ring.
/// </summary>
internal static class ReplicaPlacement
{
    /// <summary>
    /// A bit that is added to a group's id, so that a group and a range with the same id hash to different positions on
    /// the ring.
    /// </summary>
    private const ulong GroupMark = 1UL << 63;

    /// <returns>The nodes of each group, in the order of the given groups. Each list is in order of node id, and has
    /// the requested number of nodes, or all nodes if there are fewer.</returns>
    public static IReadOnlyList<IReadOnlyList<NodeId>> Place(IReadOnlyList<GroupId> groups,
        IReadOnlyList<InitialNode> nodes, int replicas)
    {
        if (nodes.Count == 0) throw new ArgumentException("there is no node to place replicas on", nameof(nodes));
        ArgumentOutOfRangeException.ThrowIfLessThan(replicas, 1);
        var each = Math.Min(replicas, nodes.Count);
        var ring = new HashRing(nodes.Select(n => n.Id.Value));
        var byId = nodes.ToDictionary(n => n.Id);
        var load = nodes.ToDictionary(n => n.Id, _ => 0);
        var placed = new List<IReadOnlyList<NodeId>>();
        foreach (var group in groups)
        {
            var preference = ring.Preference(group.Value | GroupMark).Select(n => byId[new NodeId(n)]).ToList();
            var chosen = new List<InitialNode>();
            while (chosen.Count < each)
            {
                // The sort is stable, so ties keep the order of the hash ring.
                var next = preference.Except(chosen)
                    .OrderBy(n => chosen.Count(c => c.Region == n.Region))
                    .ThenBy(n => chosen.Count(c => (c.Region, c.Zone) == (n.Region, n.Zone)))
                    .ThenBy(n => load[n.Id])
                    .First();
                chosen.Add(next);
                load[next.Id]++;
            }
            placed.Add(chosen.Select(n => n.Id).Order().ToList());
        }
        return placed;
    }
}
