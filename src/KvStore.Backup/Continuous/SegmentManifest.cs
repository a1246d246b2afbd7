using System.Text.Json.Serialization;
using KvStore.Backup.Files;

namespace KvStore.Backup.Continuous;

/// <summary>
/// The manifest of a few seconds of writes (docs/internals/formats/backup.md). Each segment repeats the properties of
/// its log, so that earlier segments can be deleted. The type is persisted, so fields may only be added.
/// </summary>
/// <param name="Format">The backup format of this segment.</param>
/// <param name="ClusterId">The id of the source cluster.</param>
/// <param name="Name">The name of the retention hold in the cluster.</param>
/// <param name="Log">The id under which the cluster knows the log.</param>
/// <param name="Started">The time from which the history of all ranges was retained.</param>
/// <param name="Key">The wrapped data key, which is the same in all segments of a log.</param>
/// <param name="PromisedSeconds">The retention period. Younger recovery points are never pruned.</param>
/// <param name="Number">The position in the log, from 1.</param>
/// <param name="Written">The writer's time before it asked the cluster for new writes. It never decreases.</param>
/// <param name="Ranges">The ranges at that time. Each continues where the previous segment ended for its keys.</param>
/// <param name="File">The data file with the writes.</param>
internal sealed record SegmentManifest(int Format, string ClusterId, string Name, ulong Log, DateTimeOffset Started,
    string? Key, long PromisedSeconds, long Number, DateTimeOffset Written, List<LogRange> Ranges, BackupFile File)
    : IManifest
{
    /// <summary>
    /// The greatest valid timestamp, in Unix seconds. It is the end of the year 9998, so date arithmetic on it does not
    /// overflow.
    /// </summary>
    public const long SecondMax = 253_370_764_799;

    /// <summary>Whether the data file contains the users, which is the case whenever they may have changed.</summary>
    public bool HasUsers { get; init; }

    /// <summary>Whether the log is meant to cover every keyspace, including those that are created later.</summary>
    public bool AllKeyspaces { get; init; }

    /// <summary>The definitions of the keyspaces, and the recent drops. Absent in format 1.</summary>
    public KeyspaceSet? Definitions { get; init; }

    /// <summary>Whether the times are those of a <see cref="LogHeartbeat"/>, and later than the stored ones.</summary>
    [JsonIgnore]
    public bool IsExtended { get; init; }

    /// <summary>The log that this one continues in some keyspaces. Only a standby uses it.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public PreviousLog? Previous { get; init; }

    /// <inheritdoc/>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public byte[]? Ciphertext { get; init; }

    /// <summary>The Unix second before which all writes are stored in this segment or in earlier ones.</summary>
    [JsonIgnore]
    public long Until => Math.Min(Ranges.Min(range => range.Second), Written.ToUnixTimeSeconds());

    /// <summary>
    /// An upper bound on the timestamps of the writes in this segment and in earlier ones, in Unix seconds.
    /// </summary>
    [JsonIgnore]
    public long Latest => Ranges.Max(range => Math.Max(range.Second, range.LatestSecond));

    /// <summary>
    /// Returns a copy of the segment with only the ranges of one keyspace, or the segment itself if it has no such
    /// range. This lets one keyspace be restored to a later time than another keyspace whose backup has stalled. That
    /// is safe, because a transaction never spans keyspaces.
    /// </summary>
    public SegmentManifest Of(string? keyspace) =>
        Ranges.FindAll(range => range.Keyspace == keyspace) is { Count: > 0 } own ? this with { Ranges = own } : this;

    /// <summary>
    /// Returns the definition that one of this segment's keyspaces has at a recovery point. A segment that was written
    /// after that point may lack an index that still existed then, so the indexes of the earlier definition are kept.
    /// </summary>
    public StoredKeyspace DefinitionAt(long point, StoredKeyspace own, StoredKeyspace? earlier) =>
        Written.ToUnixTimeSeconds() < point || earlier?.Indexes is not { } kept ? own
            : own with { Indexes = [.. kept.UnionBy(own.Indexes ?? [], each => (each.Prefix, each.Name))] };

    public IManifest Redact(byte[] ciphertext) => this with
    {
        Format = BackupFormat.Redacted,
        Ranges = Ranges.ConvertAll(range => range with { Keys = RangeBounds.Redacted }),
        Definitions = Definitions?.Redact(),
        Ciphertext = ciphertext,
    };

    public bool IsWellFormed() =>
        PromisedSeconds >= 0 && PromisedSeconds <= KvPruneOptions.KeepForMax.TotalSeconds && File.IsWellFormed()
        && Ranges.Count > 0 && Definitions?.IsWellFormed() != false && Previous?.IsWellFormed() != false
        && Ranges.TrueForAll(range => range is
        {
            Second: >= 0 and <= SecondMax, LatestSecond: >= 0 and <= SecondMax, Through: <= long.MaxValue,
        })
        && (Ciphertext is not null || RangeLayouts.IsWellFormed(Ranges));

    public bool Follows(SegmentManifest previous) =>
        Log == previous.Log && Continues(previous.Definitions, previous.Ranges)
        && RangeLayouts.Overlaps(Ranges, previous.Ranges).All(pair => pair.One.After == pair.Other.Through);

    /// <summary>
    /// Whether this segment has the same keyspaces as a full backup or an earlier segment. If both cover all keyspaces,
    /// they may differ by keyspaces that were dropped, and by new keyspaces whose first write is in this segment.
    /// </summary>
    public bool Continues(KeyspaceSet? keyspaces, IReadOnlyList<IStoredRange> ranges) =>
        KeyspaceSet.AreComplete(Definitions, keyspaces)
            ? Definitions!.StartsKeyspacesAfter(keyspaces!.LastId, Ranges.Select(each => (each.KeyspaceId, each.After)))
            : RangeLayouts.AreComparable(Ranges, ranges);
}
