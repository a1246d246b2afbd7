using System.Text.Json.Serialization;

namespace KvStore.Backup.Files;

/// <summary>The snapshot of one range in a full backup.</summary>
/// <param name="Range">The id of the range in the source cluster.</param>
/// <param name="Keyspace">The name of the range's keyspace.</param>
/// <param name="Revision">The revision of the snapshot, or 0 if there is none yet or nothing was ever written.</param>
/// <param name="At">The time of the snapshot, by the clock of the process that took the backup.</param>
/// <param name="Complete">Whether all keys of the range are stored.</param>
internal sealed record BackupRange(ulong Range, string Keyspace, ulong Revision, DateTimeOffset At, bool Complete)
    : IStoredRange
{
    public RangeBounds? Keys { get; init; }

    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public ulong KeyspaceId { get; init; }

    /// <summary>
    /// The token with which the read of an incomplete range continues after its stored files. It may contain a key, so
    /// it is encrypted like a data file.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public byte[]? Resume { get; init; }
}
