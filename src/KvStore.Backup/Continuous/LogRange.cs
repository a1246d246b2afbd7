using System.Text.Json.Serialization;
using KvStore.Backup.Files;

namespace KvStore.Backup.Continuous;

/// <summary>The writes to one range that a segment contains.</summary>
/// <param name="Range">The id of the range.</param>
/// <param name="Keyspace">The name of the range's keyspace.</param>
/// <param name="After">The segment has every write after this revision.</param>
/// <param name="Through">The last revision in the segment.</param>
/// <param name="Second">The time, in Unix seconds, before which the backup contains every write to this range, or 0 if
/// it is unknown.</param>
internal sealed record LogRange(ulong Range, string Keyspace, ulong After, ulong Through, long Second) : IStoredRange
{
    public RangeBounds? Keys { get; init; }

    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public ulong KeyspaceId { get; init; }

    /// <summary>
    /// An upper bound on the timestamps of the stored writes, in Unix seconds. No write up to <see cref="Through"/> is
    /// later than the greater of this value and <see cref="Second"/>. Absent in format 1.
    /// </summary>
    public long LatestSecond { get; init; }

    /// <summary>
    /// The latest Unix second of a stored write that may belong to a cross-range transaction, or 0 if there is no such
    /// write.
    /// </summary>
    public long TransactionSecond { get; init; }
}
