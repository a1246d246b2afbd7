namespace KvStore.Backup;

/// <summary>Describes the consistent snapshot of one range in a full backup.</summary>
/// <param name="Id">The id of the range in the source cluster.</param>
/// <param name="Keyspace">The name of the range's keyspace.</param>
/// <param name="Revision">The revision of the snapshot.</param>
/// <param name="Time">When the snapshot was taken.</param>
/// <param name="Keys">The number of keys.</param>
/// <param name="Bytes">The stored size in bytes.</param>
public sealed record KvBackupRangeInfo(ulong Id, string Keyspace, ulong Revision, DateTimeOffset Time, long Keys,
    long Bytes);
