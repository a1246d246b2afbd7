namespace KvStore.Client;

/// <summary>Whether a <see cref="KvHandOff"/> moves, splits or merges its range.</summary>
public enum KvHandOffKind
{
    /// <summary>The node did not report the kind.</summary>
    Unknown,
    /// <summary>The whole range goes to another group.</summary>
    Move,
    /// <summary>The range is divided, and one part goes to another group.</summary>
    Split,
    /// <summary>The range and its neighbour become one range.</summary>
    Merge,
}
