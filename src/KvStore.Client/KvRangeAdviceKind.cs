namespace KvStore.Client;

/// <summary>Why automatic balancing cannot spread a range.</summary>
public enum KvRangeAdviceKind
{
    /// <summary>The node did not report the kind.</summary>
    Unknown,
    /// <summary>One prefix that may not be cut holds more than a group's share of the data.</summary>
    LargePrefix,
    /// <summary>One prefix that may not be cut receives most of a busy range's requests.</summary>
    BusyPrefix,
    /// <summary>One key receives most of a busy range's requests, so no cut can help.</summary>
    HotKey,
    /// <summary>A busy range's requests follow the key order, as timestamps do, so no cut can help.</summary>
    SequentialKeys,
}
