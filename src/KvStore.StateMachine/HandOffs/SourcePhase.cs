namespace KvStore.StateMachine.HandOffs;

/// <summary>What a hand-off has stopped in its source ranges. Persisted numbers.</summary>
internal enum SourcePhase
{
    /// <summary>Only compaction is stopped.</summary>
    Copying = 0,
    /// <summary>Close is waiting for prepared parts, so no new part is accepted.</summary>
    Draining = 1,
    /// <summary>Nothing changes until the outcome is applied.</summary>
    Closed = 2,
}
