namespace KvStore.Node.Measures;

/// <summary>
/// The reason why balancing cannot divide a range among groups. The numeric values are part of the peer protocol.
/// </summary>
public enum RangeAdviceKind
{
    /// <summary>
    /// One colocation unit (a set of keys that must stay in one range) is larger than the target size of a group.
    /// </summary>
    LargePrefix = 1,

    /// <summary>
    /// One colocation unit (a set of keys that must stay in one range) receives most of a busy range's requests.
    /// </summary>
    BusyPrefix = 2,

    /// <summary>One key receives most of a busy range's requests.</summary>
    HotKey = 3,

    /// <summary>
    /// Keys are accessed in sequential order, so after any split, one of the two ranges would receive all requests.
    /// </summary>
    SequentialKeys = 4,
}
