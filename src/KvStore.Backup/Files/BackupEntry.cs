using System.Text.Json;
using System.Text.Unicode;
using KvStore.Client;
using KvStore.Client.Leases;

namespace KvStore.Backup.Files;

/// <summary>
/// A key and its value, as stored in one line of a backup file. The format is persisted, so fields may only be added.
/// </summary>
/// <param name="Keyspace">The keyspace of the range that the key was read from. It is not part of the line.</param>
/// <param name="Key">The key.</param>
/// <param name="Value">The value.</param>
/// <param name="Lease">The id of the key's lease in the source cluster, or null if the key has no lease.</param>
/// <param name="Version">The key's version, or 0 if the line records a deletion.</param>
internal readonly record struct BackupEntry(string Keyspace, KvBytes Key, KvBytes Value, string? Lease, ulong Version)
{
    /// <summary>
    /// The largest key or value that is stored as text instead of base64. Escaping can make text six times as long, and
    /// the length of a line is limited.
    /// </summary>
    private const int TextBytesMax = 4 << 20;

    /// <summary>
    /// The time at which the key's TTL elapses, by the clock of the process that took the backup, or null if the key
    /// has no TTL. If the key has a <see cref="Lease"/>, this is the deadline of that lease, and is present only if the
    /// lease ends together with its keys.
    /// </summary>
    public DateTimeOffset? Expires { get; init; }

    /// <summary>The TTL with which the key is restored. It is not part of the line.</summary>
    public TimeSpan? TimeToLive { get; init; }

    /// <summary>The revision of the write in the source cluster. It is 0 outside etcd keyspaces.</summary>
    public ulong ModRevision { get; init; }

    /// <summary>The key's create revision, if the entry has a <see cref="ModRevision"/> and is no deletion.</summary>
    public ulong CreateRevision { get; init; }

    /// <summary>The number of the entry's line in its file, from 0, if a restore has read it.</summary>
    public int Line { get; init; }

    /// <summary>The id of <see cref="Lease"/>, or none.</summary>
    public KvLeaseId LeaseId => Lease is null ? default : BackupLease.IdOf(Lease);

    /// <summary>Adds the revisions, by which the clients of an etcd keyspace order their locks and queues.</summary>
    public static void WriteRevisions(Utf8JsonWriter json, in KvEntry entry)
    {
        json.WriteNumber("mod_revision"u8, entry.ModRevision);
        if (entry.Version != 0) json.WriteNumber("create_revision"u8, entry.CreateRevision);
    }

    /// <summary>Writes the fields of an entry into an open JSON object.</summary>
    /// <param name="json">The writer.</param>
    /// <param name="entry">The key and its value.</param>
    /// <param name="ttlFrom">The time from which the entry's remaining TTL counts.</param>
    public static void Write(Utf8JsonWriter json, in KvEntry entry, DateTimeOffset ttlFrom)
    {
        WriteBytes(json, "key"u8, "key_base64"u8, entry.Key.Span);
        WriteBytes(json, "value"u8, "value_base64"u8, entry.Value.Span);
        if (entry.Version != 0) json.WriteNumber("version"u8, entry.Version);
        if (!entry.Lease.IsNone) json.WriteString("lease"u8, entry.Lease.ToString());
        if (entry.TimeToLive is { } ttl) json.WriteString("expires"u8, ttlFrom + ttl);
    }

    /// <summary>Reads the fields that <see cref="Write"/> wrote.</summary>
    public static BackupEntry Read(JsonElement json, string keyspace) => new(keyspace,
        ReadBytes(json, "key"u8, "key_base64"u8), ReadBytes(json, "value"u8, "value_base64"u8),
        json.TryGetProperty("lease"u8, out var lease) ? lease.GetString() : null,
        json.TryGetProperty("version"u8, out var version) ? version.GetUInt64() : 0)
    {
        Expires = json.TryGetProperty("expires"u8, out var expires) ? expires.GetDateTimeOffset() : null,
        ModRevision = json.TryGetProperty("mod_revision"u8, out var modified) ? modified.GetUInt64() : 0,
        CreateRevision = json.TryGetProperty("create_revision"u8, out var created) ? created.GetUInt64() : 0,
    };

    /// <summary>Returns the entry with the TTL that it had left at a given time, which is at least 1 ms.</summary>
    public BackupEntry AsOf(DateTimeOffset time) => Expires is not { } expires ? this : this with
    {
        TimeToLive = TimeSpan.FromTicks(
            Math.Clamp((expires - time).Ticks, TimeSpan.TicksPerMillisecond, KvLeases.TimeToLiveMax.Ticks)),
    };

    private static void WriteBytes(Utf8JsonWriter json, ReadOnlySpan<byte> textName, ReadOnlySpan<byte> base64Name,
        ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length <= TextBytesMax && Utf8.IsValid(bytes)) json.WriteString(textName, bytes);
        else json.WriteBase64String(base64Name, bytes);
    }

    private static KvBytes ReadBytes(JsonElement json, ReadOnlySpan<byte> textName, ReadOnlySpan<byte> base64Name) =>
        json.TryGetProperty(textName, out var text)
            ? text.GetString() ?? throw new FormatException("A key or value is null.")
            : (KvBytes)json.GetProperty(base64Name).GetBytesFromBase64();
}
