namespace KvStore.StateMachine.Placement;

/// <summary>The meta group's decision on a range split, move or merge. The numeric values are persisted.</summary>
public enum HandOffPhase
{
    /// <summary>Nothing is decided, and the map still lists the source ranges.</summary>
    Copying = 0,
    /// <summary>The map lists the new ranges. This cannot be undone.</summary>
    Committed = 1,
    /// <summary>The source ranges stay as they were.</summary>
    Aborted = 2,
}
