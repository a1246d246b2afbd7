namespace KvStore.Backup.Files;

/// <summary>A range as a full backup or a log segment describes it.</summary>
internal interface IStoredRange
{
    /// <summary>
    /// The id of the range. The bounds that belong to an id never change, and later ranges have greater ids.
    /// </summary>
    ulong Range { get; }

    string Keyspace { get; }

    /// <summary>Distinguishes keyspaces that had the same name. It is 0 for a built-in keyspace.</summary>
    ulong KeyspaceId { get; }

    /// <summary>The bounds of the range, or null in format 1.</summary>
    RangeBounds? Keys { get; }
}
