namespace KvStore.StateMachine.History;

/// <summary>
/// The reason why a retention hold was refused. The numeric values must never change, because results are hashed.
/// </summary>
internal enum HoldRefusal
{
    /// <summary>This backup log has no hold. The hold was released, or its name now belongs to another log.</summary>
    Unknown = 1,
    /// <summary>A newer backup process has taken over the hold.</summary>
    Replaced = 2,
    /// <summary>History was discarded before the backup had saved it.</summary>
    Lost = 3,
    /// <summary>The range already has the maximum number of holds.</summary>
    TooMany = 4,
}
