namespace KvStore.Client;

/// <summary>What automatic balancing is doing.</summary>
public enum KvBalanceState
{
    /// <summary>The node did not report the state.</summary>
    Unknown,
    /// <summary>No group is too large, too small or too busy.</summary>
    Balanced,
    /// <summary>
    /// Balancing takes no action for now, because replicas are moving, an imbalance has not lasted long enough, or
    /// balancing is off or paused.
    /// </summary>
    Waiting,
    /// <summary>Ranges are being split, moved or merged.</summary>
    Working,
    /// <summary>A group is out of balance, and no permitted split or move would improve it.</summary>
    Stuck,
}
