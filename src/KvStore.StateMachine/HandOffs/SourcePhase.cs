namespace KvStore.StateMachine.HandOffs;

/// <summary>The phase of a hand-off in its source ranges. The numeric values are persisted.</summary>
internal enum SourcePhase
{
    /// <summary>Only compaction is stopped.</summary>
    Copying = 0,
    /// <summary>Close is waiting for prepared parts, so no new part is accepted.</summary>
    Draining = 1,
    /// <summary>The ranges do not change until the outcome of the hand-off is applied.</summary>
    Closed = 2,
}
