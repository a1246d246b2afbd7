namespace KvStore.StateMachine.Indexes;

/// <summary>The limits of indexes. They must never change, because apply checks them.</summary>
internal static class IndexLimits
{
    public const int PerClusterMax = 128;

    /// <summary>The maximum number of indexes that cover one key, including those of shorter prefixes.</summary>
    public const int PerPrefixMax = 16;

    public const int FieldsMax = 8, NameLengthMax = 63, PrefixBytesMax = 256, PointerBytesMax = 256;

    public const int SegmentsMax = 8, SubprefixBytesMax = 256;

    /// <summary>
    /// Per-tenant indexes are not cut into pieces beyond this number of ranges in the cluster, which leaves room for
    /// new keyspaces and for the splits of large ranges.
    /// </summary>
    public const int RangesForPiecesMax = 768;

    /// <summary>The maximum size of an entry's key and value together.</summary>
    public const int EntryBytesMax = 2048;

    /// <summary>The maximum number and the maximum total size of the entries of one record in one index.</summary>
    public const int EntriesPerRecordMax = 1000, EntryBytesPerRecordMax = 64 << 10;

    /// <summary>
    /// The maximum size of the entries that one command adds and removes, which must fit into a message between nodes.
    /// It is large enough for any write of a single record.
    /// </summary>
    public const int ChangedBytesMax = 3 << 20;

    /// <summary>
    /// The maximum size of the old and new values that one command examines, which bounds its time in apply. A value
    /// counts once per index. When the commands of a log entry have examined as much, its remaining indexed writes are
    /// postponed.
    /// </summary>
    public const int ExaminedBytesMax = 64 << 20;
}
