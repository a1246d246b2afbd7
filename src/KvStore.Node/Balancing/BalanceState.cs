namespace KvStore.Node.Balancing;

/// <summary>What the planner is doing, or would do if balancing were on.</summary>
public enum BalanceState
{
    /// <summary>No group is too large, too small or too busy.</summary>
    Balanced,

    /// <summary>A group is out of balance, and the planner waits before it acts.</summary>
    Waiting,

    /// <summary>Hand-offs are running or about to begin.</summary>
    Working,

    /// <summary>A group is out of balance, and no permitted hand-off would improve it.</summary>
    Stuck,
}
