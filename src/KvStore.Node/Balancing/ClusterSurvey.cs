using KvStore.Raft;
using KvStore.StateMachine.Placement;

namespace KvStore.Node.Balancing;

/// <summary>The complete input of the planner. Immutable.</summary>
/// <param name="Map">The cluster map from before the leaders' reports were requested.</param>
/// <param name="Groups">The groups among which ranges are balanced.</param>
/// <param name="History">The recently ended hand-offs.</param>
/// <param name="Now">The time of the survey.</param>
internal sealed record ClusterSurvey(ClusterMap Map, IReadOnlyList<GroupLoadSnapshot> Groups, HandOffHistory History,
    MonotonicTime Now)
{
    /// <summary>
    /// One survey per pool. A pool consists of the groups with the same placement policy, and ranges are balanced only
    /// within a pool.
    /// </summary>
    public IReadOnlyList<ClusterSurvey> Pools { get; init; } = [];

    /// <summary>
    /// The reason why no split, move or merge should begin anywhere in the cluster, or null if there is none.
    /// </summary>
    public string? Obstacle { get; init; }

    /// <summary>Whether a group is far from its target size, but by too few bytes to justify a move.</summary>
    public bool IsTooSmall { get; init; }

    /// <summary>The operations per second above which a highly utilized group of this pool is too busy.</summary>
    public double LoadLimit { get; init; }

    /// <summary>The keyspaces of this pool whose splits do not pay.</summary>
    public IReadOnlyList<CostlySplit> CostlySplits { get; init; } = [];

    public double MeanBytes { get; } = Groups.Average(group => group.Bytes);

    public double MeanLoad { get; } = Groups.Average(group => group.Load);
}
