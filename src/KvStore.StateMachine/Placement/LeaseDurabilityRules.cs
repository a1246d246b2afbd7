namespace KvStore.StateMachine.Placement;

/// <summary>
/// Compares the failures that placement policies survive. A lease never leaves its group, and keys of any keyspace can
/// be attached to it, so a group that owns leases must not become less durable than those keys. Pure functions.
/// </summary>
internal static class LeaseDurabilityRules
{
    /// <summary>
    /// Whether a group can change its placement policy without making its leases less durable than the keys that may be
    /// attached to them.
    /// </summary>
    public static bool AllowsChange(ClusterMap map, PlacementPolicy from, PlacementPolicy to) =>
        Covers(map, to, from) || Policies(map).All(policy => Covers(map, to, policy));

    /// <summary>
    /// The strongest survival goal of any keyspace. The group that owns the locks must meet this goal.
    /// </summary>
    public static SurvivalGoal StrongestGoal(ClusterMap map) => Policies(map).Max(policy => policy.Survive);

    /// <summary>
    /// Returns the largest kind of failure that the policy's voters survive. If the policy has no survival goal, its
    /// voters are spread over all regions, but avoid its read regions.
    /// </summary>
    public static SurvivalGoal GoalOf(ClusterMap map, PlacementPolicy policy) =>
        map.VotersOf(policy) is > 0 and < PolicyRules.ReplicasToSurvive ? SurvivalGoal.None
        : policy.Survive != SurvivalGoal.Region && (HomeOf(map, policy) is not null || policy.ReadRegions.Count > 0)
            ? SurvivalGoal.Zone : SurvivalGoal.Region;

    /// <summary>Whether the first policy survives every failure that the second one survives.</summary>
    private static bool Covers(ClusterMap map, PlacementPolicy policy, PlacementPolicy other) =>
        map.VotersOf(policy) >= map.VotersOf(other) && (GoalOf(map, policy) - GoalOf(map, other)) switch
        {
            0 => HomeOf(map, policy) == HomeOf(map, other),
            var difference => difference > 0,
        };

    private static string? HomeOf(ClusterMap map, PlacementPolicy policy) => VoterLayout.Of(map, policy).Home;

    private static IEnumerable<PlacementPolicy> Policies(ClusterMap map) =>
        map.Keyspaces.Where(keyspace => keyspace.Drop is null).Select(keyspace => keyspace.Placement);
}
