namespace KvStore.Node.Measures;

/// <summary>Why balancing cannot spread a range. Nodes exchange these numbers.</summary>
public enum RangeAdviceKind
{
    /// <summary>One colocation unit is larger than the target size of a group.</summary>
    LargePrefix = 1,

    /// <summary>One colocation unit receives most of a busy range's requests.</summary>
    BusyPrefix = 2,

    /// <summary>One key receives most of a busy range's requests.</summary>
    HotKey = 3,

    /// <summary>The requests follow the key order, so one part would receive all of them after any split.</summary>
    SequentialKeys = 4,
}
