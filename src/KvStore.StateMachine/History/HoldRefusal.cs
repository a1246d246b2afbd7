namespace KvStore.StateMachine.History;

/// <summary>Why history is not held. Persisted numbers: results are hashed.</summary>
internal enum HoldRefusal
{
    /// <summary>Nothing is held for that log: it was released, or another log has the name.</summary>
    Unknown = 1,
    /// <summary>A later run has the name.</summary>
    Replaced = 2,
    /// <summary>History went that was not saved.</summary>
    Lost = 3,
    /// <summary>The range has as many holds as it may.</summary>
    TooMany = 4,
}
