using KvStore.Raft;
using KvStore.StateMachine.Placement;

namespace KvStore.Node.Balancing;

/// <summary>The thresholds and waiting times of balancing (docs/internals/balancing.md). Tests lower them.</summary>
internal sealed record BalancingPolicy
{
    /// <summary>A group is too large above this multiple of its share, or earlier on a full node.</summary>
    public const double SizeHigh = 1.15;

    /// <summary>A group is too small below this multiple of its share of the bytes.</summary>
    public const double SizeLow = 0.8;

    /// <summary>A group is too busy above this multiple of the mean load.</summary>
    public const double LoadHigh = 1.5;

    /// <summary>The last ranges below the cluster's limit are kept for hot spots and for operators.</summary>
    public const int RangesForSizeMax = HandOffRules.RangesMax - 64;

    /// <summary>A cluster with less data is not balanced by size.</summary>
    public long ClusterBytesMin { get; init; } = 4L << 20;

    /// <summary>
    /// The preferred upper size of a moved part. While every node holds every group, moves do not change the bytes per
    /// node, and only a difference of this size is worth one.
    /// </summary>
    public long MoveBytes { get; init; } = 256L << 20;

    /// <summary>A group with fewer operations per second is never too busy.</summary>
    public double LoadMin { get; init; } = 500;

    /// <summary>The most bytes that two ranges may have together to be merged automatically.</summary>
    public long MergeBytesMax { get; init; } = HandOffRules.MergeBytesMax / 2;

    /// <summary>How long a group must be too large or too small.</summary>
    public TimeSpan SizeDelay { get; init; } = TimeSpan.FromSeconds(20);

    /// <summary>How long a group must be too busy.</summary>
    public TimeSpan LoadDelay { get; init; } = TimeSpan.FromSeconds(60);

    /// <summary>How long two ranges must be idle.</summary>
    public TimeSpan MergeDelay { get; init; } = TimeSpan.FromHours(1);

    /// <summary>How long no replica may have moved, because one such move is often followed by more.</summary>
    public TimeSpan PlacementDelay { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>Keys do not return to a group that they have left within this time.</summary>
    public TimeSpan ReturnDelay { get; init; } = TimeSpan.FromMinutes(10);

    /// <summary>The wait after one aborted hand-off. It doubles with each further one.</summary>
    public TimeSpan Backoff { get; init; } = TimeSpan.FromSeconds(15);

    /// <summary>The groups among which ranges are balanced.</summary>
    public static List<GroupDescriptor> SharedGroups(ClusterMap map) =>
        [.. map.Groups.Where(group => group.Id != GroupId.Meta && !map.IsDedicated(group.Id))];

    /// <summary>Whether the groups are all on the same nodes.</summary>
    public static bool IsFullyReplicated(IReadOnlyList<GroupDescriptor> groups) =>
        groups.SelectMany(group => group.Replicas).DistinctBy(replica => replica.Node).Count()
        <= groups.Min(group => group.Replicas.Count);
}
