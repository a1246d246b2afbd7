using KvStore.Raft;

namespace KvStore.Node.Balancing;

/// <summary>
/// The planner's view of one group. During a hand-off, the size and load are those from before the hand-off began.
/// </summary>
/// <param name="Id">The group.</param>
/// <param name="Bytes">The size of its keys and values.</param>
/// <param name="Share">The target size, at which the data would be spread evenly over the nodes.</param>
/// <param name="Load">Its operations per second.</param>
internal sealed record GroupLoadSnapshot(GroupId Id, long Bytes, long Share, double Load)
{
    /// <summary>The utilization of the leader's CPUs or of the group's apply thread, whichever is higher.</summary>
    public double Utilization { get; init; }

    /// <summary>Whether any other group would serve the load with the same CPUs, so that no move can help.</summary>
    public bool IsLoadImmovable { get; init; }

    /// <summary>The ranges that can move.</summary>
    public IReadOnlyList<RangeLoadSnapshot> Ranges { get; init; } = [];

    /// <summary>Why the group cannot take part in a new hand-off now, or null if it can.</summary>
    public string? Obstacle { get; init; }

    /// <summary>Whether the group is waiting after an aborted hand-off.</summary>
    public bool IsBackingOff { get; init; }

    /// <summary>The reason why the group's ranges cannot move until an operator acts, or null.</summary>
    public string? Blocker { get; init; }

    /// <summary>The fraction by which the group may exceed its target size.</summary>
    public double Tolerance { get; init; }

    /// <summary>The number of the group's aborted hand-offs since its last successful hand-off.</summary>
    public int Aborts { get; init; }

    /// <summary>How long the group has been too large or too small, or null if it is neither.</summary>
    public TimeSpan? UnevenFor { get; init; }

    /// <summary>
    /// How long the group has been too busy, or null if it is not too busy. Each second below the load limit reduces
    /// this duration by two seconds.
    /// </summary>
    public TimeSpan? BusyFor { get; init; }

    /// <summary>The bytes above the target size. Negative if the group is smaller than its target size.</summary>
    public long Surplus => Bytes - Share;
}
