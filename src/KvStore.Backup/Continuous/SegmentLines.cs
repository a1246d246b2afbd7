using System.Text.Json;
using KvStore.Backup.Files;
using KvStore.Client;
using KvStore.Client.History;

namespace KvStore.Backup.Continuous;

/// <summary>The lines of a segment's file: how they are written, and what they say up to a moment.</summary>
internal sealed class SegmentLines
{
    /// <summary>The last write to each key, with version 0 where that deleted it.</summary>
    public Dictionary<(string Keyspace, KvBytes Key), BackupEntry> Writes { get; } = [];

    public List<BackupLease> Leases { get; } = [];

    /// <summary>Null: they are as before.</summary>
    public byte[]? Users { get; private set; }

    public static void Write(JsonLines lines, ulong range, KvChange change)
    {
        var json = lines.Begin();
        json.WriteNumber("range", range);
        json.WriteNumber("revision", change.Entry.ModRevision);
        json.WriteNumber("second", change.Second);
        BackupEntry.Write(json, change.Entry);
        lines.End();
    }

    public static void Write(JsonLines lines, BackupLease lease)
    {
        var json = lines.Begin();
        json.WritePropertyName("alive");
        JsonSerializer.Serialize(json, lease, BackupJson.Default.BackupLease);
        lines.End();
    }

    public static void WriteUsers(JsonLines lines, byte[] users, long second)
    {
        var json = lines.Begin();
        json.WriteNumber("second", second);
        json.WriteBase64String("users", users);
        lines.End();
    }

    /// <summary>Reads what happened after a full backup and before a second, from a file that was checked.</summary>
    public static SegmentLines Read(Stream content, BackupManifest full, long before)
    {
        var ranges = full.Ranges.ToDictionary(range => range.Range);
        var read = new SegmentLines();
        using var text = new StreamReader(content, bufferSize: 1 << 16);
        while (text.ReadLine() is { } line)
        {
            using var document = JsonDocument.Parse(line);
            var json = document.RootElement;
            if (json.TryGetProperty("alive", out var lease))
                read.Leases.Add(lease.Deserialize(BackupJson.Default.BackupLease)!);
            else if (json.GetProperty("second").GetInt64() >= before) continue;
            else if (json.TryGetProperty("users", out var users)) read.Users = users.GetBytesFromBase64();
            else read.Add(json, ranges[json.GetProperty("range").GetUInt64()]);
        }
        return read;
    }

    private void Add(JsonElement json, BackupRange range)
    {
        if (json.GetProperty("revision").GetUInt64() <= range.Revision) return;
        var write = BackupEntry.Read(json, range.Keyspace);
        Writes[(range.Keyspace, write.Key)] = write;
    }
}
