namespace KvStore.Client;

/// <summary>Whether the cluster adds groups and splits, moves and merges ranges by itself.</summary>
public enum KvBalancingMode
{
    /// <summary>The node did not report the mode.</summary>
    Unknown,
    /// <summary>Balancing has never been enabled, as after an upgrade from an earlier release.</summary>
    Off,
    /// <summary>The cluster balances itself.</summary>
    On,
    /// <summary>An operator has paused balancing. Splits, moves and merges that have begun still finish.</summary>
    Paused,
}
