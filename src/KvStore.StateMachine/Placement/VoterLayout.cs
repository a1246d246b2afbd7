using KvStore.Raft;

namespace KvStore.StateMachine.Placement;

/// <summary>
/// Computes the cost of choosing a node as a voter of a group with a given placement policy. Each component of the cost
/// depends only on how many voters are in the same region or zone, and never falls as that number grows. Repeatedly
/// adding the cheapest node, or exchanging one voter for a cheaper node, therefore reaches the best layout without a
/// search.
/// </summary>
/// <param name="map">The locations of the nodes.</param>
/// <param name="policy">The group's policy.</param>
/// <param name="count">The number of voters that the group should have.</param>
internal sealed class VoterLayout(ClusterMap map, PlacementPolicy policy, int count)
{
    public int Count => count;

    /// <summary>The maximum number of voters that the group can lose without losing its quorum.</summary>
    public int Tolerated => (count - 1) / 2;

    /// <summary>The region that must contain all voters, or null.</summary>
    public string? Home { get; private init; }

    public static VoterLayout Of(ClusterMap map, PlacementPolicy policy) => new(map, policy, map.VotersOf(policy))
    {
        Home = policy is { Survive: SurvivalGoal.Zone, LeaderRegions: [var home, ..] } ? home : null,
    };

    /// <summary>The cost of adding the node to the other voters. Costs are compared lexicographically.</summary>
    public (int Breaches, bool IsForReads, int InRegion, int Rank, int InZone) CostOf(NodeId node,
        IEnumerable<NodeId> others)
    {
        var (own, inRegion, inZone) = (LocationOf(node), 0, 0);
        foreach (var other in others.Select(LocationOf))
        {
            if (other.Region == own.Region) inRegion++;
            if (other == own) inZone++;
        }
        var rank = policy.RankOf(own.Region);
        var isCrowded = policy.Survive != SurvivalGoal.None
            && (policy.Survive == SurvivalGoal.Zone ? inZone : inRegion) >= Tolerated;
        var isNeeded = rank < policy.LeaderRegions.Count && inRegion == 0;
        return ((Allows(node) ? 0 : 1) + (isCrowded ? 1 : 0) - (isNeeded ? 1 : 0), IsForReads(node), inRegion, rank,
            inZone);
    }

    /// <summary>
    /// Whether the policy allows a voter on the node. A node without a location could be in any failure domain, so it
    /// meets no survival goal.
    /// </summary>
    public bool Allows(NodeId node) => LocationOf(node) is var (region, zone) && policy.Survive switch
    {
        SurvivalGoal.Zone => zone != "" && (Home is null || region == Home),
        SurvivalGoal.Region => region != "",
        _ => true,
    };

    /// <summary>Whether the node is in a region that should serve only reads.</summary>
    public bool IsForReads(NodeId node) => LocationOf(node).Region is var region
        && policy.ReadRegions.Contains(region) && !policy.LeaderRegions.Contains(region);

    /// <summary>Chooses the best voters. Of equally good candidates, the earlier one wins.</summary>
    public List<NodeId> Choose(IReadOnlyList<NodeId> candidates)
    {
        var chosen = new List<NodeId>();
        while (chosen.Count < Math.Min(count, candidates.Count))
            chosen.Add(candidates.Except(chosen).MinBy(node => CostOf(node, chosen)));
        return chosen;
    }

    /// <summary>Describes how the voters breach the policy, or returns null. Their number is not checked.</summary>
    public string? BreachOf(IReadOnlyList<NodeId> voters)
    {
        if (voters.FirstOrDefault(node => !Allows(node)) is { Value: > 0 } stray)
            return Home is not null && LocationOf(stray).Region != Home
                ? $"has a voter on node {stray}, outside the region '{Home}'"
                : $"has a voter on node {stray}, which has no {NameOf(policy.Survive)}";
        var absent = policy.LeaderRegions.Except(voters.Select(node => LocationOf(node).Region)).FirstOrDefault();
        return absent is not null ? $"has no voter in the region '{absent}'" : WeaknessOf(voters);
    }

    /// <summary>Describes a failure domain whose loss would cost these voters their quorum, or returns null.</summary>
    public string? WeaknessOf(IReadOnlyList<NodeId> voters) => policy.Survive != SurvivalGoal.None
        && voters.GroupBy(DomainOf).MaxBy(domain => domain.Count()) is { } largest
        && largest.Count() > (voters.Count - 1) / 2
            ? $"has {largest.Count()} of {voters.Count} voters in the {NameOf(policy.Survive)} '{largest.Key}'" : null;

    /// <summary>The name of the node's failure domain under the policy's survival goal.</summary>
    public string DomainOf(NodeId node) => LocationOf(node) is var (region, zone) && policy.Survive == SurvivalGoal.Zone
        ? $"{region}/{zone}".TrimStart('/') : region;

    public static string NameOf(SurvivalGoal goal) => goal == SurvivalGoal.Zone ? "zone" : "region";

    private (string Region, string Zone) LocationOf(NodeId id) =>
        map.Find(id) is { } node ? (node.Region, node.Zone) : ("", "");
}
