namespace KvStore.StateMachine.Placement;

/// <summary>Whether the cluster adds groups and moves ranges by itself. The numbers are persisted.</summary>
public enum BalancingMode
{
    /// <summary>Balancing has never been enabled, as in a cluster that was upgraded from an earlier release.</summary>
    Off = 0,

    On = 1,

    /// <summary>
    /// An operator has paused balancing. Range splits, moves and merges that have begun still finish.
    /// </summary>
    Paused = 2,
}
