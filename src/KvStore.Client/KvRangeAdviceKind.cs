namespace KvStore.Client;

/// <summary>Why automatic balancing cannot spread a range.</summary>
public enum KvRangeAdviceKind
{
    /// <summary>The node did not report the kind.</summary>
    Unknown,
    /// <summary>One prefix that cannot be split holds more data than a group's target size.</summary>
    LargePrefix,
    /// <summary>One prefix that cannot be split receives most of a busy range's requests.</summary>
    BusyPrefix,
    /// <summary>One key receives most of a busy range's requests, so a split would not help.</summary>
    HotKey,
    /// <summary>A busy range is accessed in key order, as with timestamp keys, so a split would not help.</summary>
    SequentialKeys,
}
