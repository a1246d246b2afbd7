using KvStore.Raft;

namespace KvStore.Node.Balancing;

/// <summary>One group as the planner sees it. During a hand-off, its size and load are those from before.</summary>
/// <param name="Id">The group.</param>
/// <param name="Bytes">The size of its keys and values.</param>
/// <param name="Share">The size at which the nodes would be even.</param>
/// <param name="Load">Its operations per second.</param>
internal sealed record GroupSurvey(GroupId Id, long Bytes, long Share, double Load)
{
    /// <summary>The ranges that can move.</summary>
    public IReadOnlyList<RangeSurvey> Ranges { get; init; } = [];

    /// <summary>Why the group cannot take part in a new hand-off now, or null if it can.</summary>
    public string? Obstacle { get; init; }

    /// <summary>What keeps the group's ranges from moving until an operator acts, or null.</summary>
    public string? Blocker { get; init; }

    /// <summary>The fraction by which the group may exceed its share.</summary>
    public double Tolerance { get; init; }

    /// <summary>The number of its aborted hand-offs since the last complete one.</summary>
    public int Aborts { get; init; }

    /// <summary>How long it has been too large or too small, or null if it is neither.</summary>
    public TimeSpan? UnevenFor { get; init; }

    /// <summary>How long it has been too busy, less twice the interruptions, or null if it is not too busy.</summary>
    public TimeSpan? BusyFor { get; init; }

    /// <summary>Negative if the group holds less than its share.</summary>
    public long Surplus => Bytes - Share;
}
