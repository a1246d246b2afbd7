using System.Text.Json;
using KvStore.Backup.Encryption;
using KvStore.Backup.Files;
using KvStore.Backup.Restores;
using KvStore.Client;
using KvStore.Client.History;

namespace KvStore.Backup.Continuous;

/// <summary>
/// Writes the lines of a segment's data file, and reads them back. An instance holds the net effect of the lines up to
/// a recovery point.
/// </summary>
internal sealed class SegmentLines
{
    /// <summary>The last write to each key. A deletion has version 0.</summary>
    public Dictionary<(string Keyspace, KvBytes Key), BackupEntry> Writes { get; } = [];

    public List<BackupLease> Leases { get; } = [];

    /// <summary>The users and roles, or null if they did not change.</summary>
    public byte[]? Users { get; private set; }

    /// <summary>Whether changes were left out because they do not precede the recovery point.</summary>
    public bool HasLater { get; private set; }

    public static void Write(BackupFileWriter file, ulong range, KvChange change, DateTimeOffset now, bool isEtcd)
    {
        var json = file.BeginLine();
        json.WriteNumber("range", range);
        json.WriteNumber("revision", change.Entry.ModRevision);
        json.WriteNumber("second", change.Second);
        BackupEntry.Write(json, change.Entry, now - change.Overdue);
        LoggedWrite.WriteCause(json, change.Cause);
        if (isEtcd) BackupEntry.WriteRevisions(json, change.Entry);
        file.EndLine();
    }

    public static void Write(BackupFileWriter file, BackupLease lease)
    {
        var json = file.BeginLine();
        json.WritePropertyName("alive");
        JsonSerializer.Serialize(json, lease, BackupJson.Default.BackupLease);
        file.EndLine();
    }

    public static void WriteUsers(BackupFileWriter file, byte[] users, long second)
    {
        var json = file.BeginLine();
        json.WriteNumber("second", second);
        json.WriteBase64String("users", users);
        file.EndLine();
    }

    /// <summary>
    /// Reads the writes that are newer than the full backup and precede the recovery point. Also reads the users if
    /// they were stored before the given second.
    /// </summary>
    /// <exception cref="KvBackupException">The content is invalid.</exception>
    public static SegmentLines Read(BackupFileContent content, BackupKey? key, SegmentManifest segment,
        BackupManifest full,
        Func<LogRange, RecoveryPointFilter> cutOf, long usersBefore)
    {
        var bases = RangeLayouts.Overlaps(segment.Ranges, full.Ranges).ToLookup(pair => pair.One, pair => pair.Other);
        return Read(content, key, segment, range => (new BaseRevisions(range.Keyspace, bases[range]), cutOf(range)),
            from: long.MinValue, usersBefore);
    }

    /// <summary>
    /// Reads the writes from one Unix second until before another, and the users if they precede the latter.
    /// </summary>
    /// <exception cref="KvBackupException">The content is invalid.</exception>
    public static SegmentLines ReadBetween(BackupFileContent content, BackupKey? key, SegmentManifest segment,
        long from, long before) =>
        Read(content, key, segment, range => (new BaseRevisions(range.Keyspace, []), new(before)), from, before);

    private static SegmentLines Read(BackupFileContent content, BackupKey? key, SegmentManifest segment,
        Func<LogRange, (BaseRevisions, RecoveryPointFilter)> filterOf, long from, long usersBefore)
    {
        var ranges = segment.Ranges.DistinctBy(range => range.Range).ToDictionary(range => range.Range, filterOf);
        var lines = new SegmentLines();
        var writes = content.ReadLines(key, json => lines.ReadLine(json, ranges, from, usersBefore));
        foreach (var (line, write) in writes.Index())
            if (write is { } entry) lines.Writes[(entry.Keyspace, entry.Key)] = entry with { Line = line };
        return lines;
    }

    /// <summary>
    /// Returns the write on a line if the restore applies it. Lines with leases and users are recorded directly in this
    /// object.
    /// </summary>
    private BackupEntry? ReadLine(JsonElement json, Dictionary<ulong, (BaseRevisions, RecoveryPointFilter)> ranges,
        long from, long usersBefore)
    {
        if (json.TryGetProperty("alive", out var lease)) Leases.Add(BackupLease.Read(lease));
        else if (json.TryGetProperty("users", out var users))
        {
            if (json.GetProperty("second").GetInt64() < usersBefore) Users = users.GetBytesFromBase64();
            else HasLater = true;
        }
        else
        {
            var (range, cut) = ranges[json.GetProperty("range").GetUInt64()];
            var second = json.GetProperty("second").GetInt64();
            HasLater |= !cut.Includes(second);
            if (second < from || !cut.Includes(second)) return null;
            var entry = BackupEntry.Read(json, range.Keyspace);
            if (json.GetProperty("revision").GetUInt64() > range.Of(entry.Key)) return entry;
        }
        return null;
    }
}
