namespace KvStore.StateMachine.Placement;

/// <summary>What the meta group has decided about a hand-off. Persisted numbers.</summary>
public enum HandOffPhase
{
    /// <summary>Nothing is decided, and the map still lists the source ranges.</summary>
    Copying = 0,
    /// <summary>The map lists the new ranges. This cannot be undone.</summary>
    Committed = 1,
    /// <summary>The source ranges stay as they were.</summary>
    Aborted = 2,
}
