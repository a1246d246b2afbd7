using System.Text.Json.Serialization;
using KvStore.Client;

namespace KvStore.Backup.Files;

/// <summary>
/// Describes a full backup (docs/internals/formats/backup.md). The type is persisted, so fields may only be added.
/// </summary>
/// <param name="Format">The format version, which increases when earlier releases could not restore the backup.</param>
/// <param name="ClusterId">The id of the source cluster.</param>
/// <param name="Started">When the backup started.</param>
/// <param name="Finished">When the backup finished, or null while it is unfinished.</param>
/// <param name="Key">The data key, wrapped with the user's key, or null if the files are not encrypted.</param>
/// <param name="LeaseNumber">Format 1: the highest lease counter of any group. Later formats store 0.</param>
/// <param name="Ranges">The ranges of the selected keyspaces, in the order of the cluster map.</param>
/// <param name="Files">All data files.</param>
internal sealed record BackupManifest(int Format, string ClusterId, DateTimeOffset Started, DateTimeOffset? Finished,
    string? Key, ulong LeaseNumber, List<BackupRange> Ranges, List<BackupFile> Files) : IManifest
{
    /// <summary>When an unfinished backup last saved its progress. Format 1 does not have this field.</summary>
    public DateTimeOffset? Updated { get; init; }

    /// <summary>
    /// The newest lease id of each group. The ids are opaque to the backup, and only the nodes interpret them. Absent
    /// in format 1.
    /// </summary>
    public List<ulong>? NewestLeases { get; init; }

    /// <summary>
    /// The id of the snapshot hold, which stops the cluster from compacting the one snapshot from which all ranges are
    /// read. Absent if each range has its own snapshot, as in format 1 and below cluster version 3.
    /// </summary>
    public ulong? Snapshot { get; init; }

    /// <summary>The definitions of the keyspaces. Absent in format 1.</summary>
    public KeyspaceSet? Definitions { get; init; }

    /// <summary>The clusters that the source has replaced by a promotion, newest first. Absent if none.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public List<string>? PredecessorIds { get; init; }

    /// <summary>The requested keyspaces that were unavailable. Only a partial backup has this field.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public List<string>? MissingKeyspaces { get; init; }

    /// <summary>
    /// In a stored progress file, the files of the incomplete ranges. They are kept out of <see cref="Files"/>, because
    /// releases before 0.5.0 would take them to be sorted, and would skip keys by resuming after the last one.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public List<BackupFile>? UnorderedFiles { get; init; }

    /// <inheritdoc/>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public byte[]? Ciphertext { get; init; }

    /// <summary>
    /// The newest lease ids of the source cluster. For format 1, this is the lease counter, which the nodes accept in
    /// place of an id.
    /// </summary>
    [JsonIgnore]
    public IEnumerable<KvLeaseId> KnownLeases => (NewestLeases ?? [LeaseNumber]).Select(id => new KvLeaseId(id));

    [JsonIgnore]
    public long Keys => Files.Where(file => file.Range != 0).Sum(file => file.Keys);

    [JsonIgnore]
    public long Bytes => Files.Sum(file => file.Bytes);

    [JsonIgnore]
    public IEnumerable<string> Keyspaces => Ranges.Select(range => range.Keyspace).Distinct();

    [JsonIgnore]
    public BackupFile? LeasesFile => Files.Find(file => file.Name is BackupFormat.LeasesFile or "leases.jsonl.gz");

    [JsonIgnore]
    public BackupFile? UsersFile => Files.Find(file => file.Name is BackupFormat.UsersFile or "users.gz");

    /// <summary>
    /// Returns the files with keys, taken from the ranges in turn so that the groups of a target work at the same time.
    /// A standby stores its position in this order, which must therefore not change.
    /// </summary>
    public IEnumerable<BackupFile> InterleaveRanges() => Files.Where(file => file.Range != 0)
        .GroupBy(file => file.Range).SelectMany(ofRange => ofRange.Index()).OrderBy(each => each.Index)
        .Select(each => each.Item);

    public IManifest Redact(byte[] ciphertext) => this with
    {
        Format = BackupFormat.Redacted,
        Ranges = Ranges.ConvertAll(range => range with { Keys = RangeBounds.Redacted }),
        Definitions = Definitions?.Redact(),
        Ciphertext = ciphertext,
    };

    public bool IsWellFormed() =>
        LeaseNumber <= long.MaxValue && Ranges.Count > 0 && Definitions?.IsWellFormed() != false
        && (PredecessorIds ?? []).Concat(MissingKeyspaces ?? []).All(name => name is not null)
        && Ranges.TrueForAll(range => range is { Range: > 0, Revision: <= long.MaxValue })
        && Ranges.DistinctBy(range => range.Range).Count() == Ranges.Count
        && (Ciphertext is not null || RangeLayouts.IsWellFormed(Ranges))
        && Files.Concat(UnorderedFiles ?? []).All(file => file is not null && file.IsWellFormed()
            && (file.Range == 0 || Ranges.Exists(range => range.Range == file.Range)));

    /// <summary>
    /// Whether some range has a lower revision here than in another backup. Revisions of one cluster never decrease, so
    /// a later backup that is behind comes from a rebuilt cluster with the same id, or from a host with a wrong clock.
    /// </summary>
    public bool IsBehind(BackupManifest other) => Ranges.Exists(range =>
        other.Ranges.Exists(theirs => theirs.Range == range.Range && theirs.Revision > range.Revision));
}
