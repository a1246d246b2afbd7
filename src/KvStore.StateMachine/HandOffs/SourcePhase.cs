namespace KvStore.StateMachine.HandOffs;

/// <summary>The phase of a hand-off in its source ranges. The numeric values are persisted.</summary>
internal enum SourcePhase
{
    /// <summary>The range is being copied. It still accepts writes, but its history is not compacted.</summary>
    Copying = 0,
    /// <summary>
    /// The range is waiting for its prepared transactions to finish so that it can be closed. No new transaction can be
    /// prepared on it.
    /// </summary>
    Draining = 1,
    /// <summary>The ranges do not change until the outcome of the hand-off is applied.</summary>
    Closed = 2,
}
