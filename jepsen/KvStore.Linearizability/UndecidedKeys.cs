namespace KvStore.Linearizability;

/// <summary>Why part of a history stayed undecided.</summary>
public enum UndecidedReason
{
    /// <summary>The check reached <see cref="CheckOptions.MemoryBytesMax"/>.</summary>
    Memory,

    /// <summary>The check reached <see cref="CheckOptions.StepsMax"/>.</summary>
    Steps,

    /// <summary>The check reached <see cref="CheckOptions.TimeMax"/>.</summary>
    Time,

    /// <summary>More than 2,000,000 operations on one key, or on keys that transactions connect.</summary>
    TooManyOperations,
}

/// <summary>
/// A key, or a set of keys that transactions connect, for which the check found neither a valid order nor a violation.
/// </summary>
public sealed record UndecidedKeys(IReadOnlyList<string> Keys, UndecidedReason Reason);
