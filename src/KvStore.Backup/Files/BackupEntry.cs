using System.Text.Json;
using System.Text.Unicode;
using KvStore.Client;

namespace KvStore.Backup.Files;

/// <summary>A key and its value, as stored in one line of a backup file. Persisted: fields are only added.</summary>
/// <param name="Keyspace">The keyspace of the range that the key was read from. It is not part of the line.</param>
/// <param name="Key">The key.</param>
/// <param name="Value">The value.</param>
/// <param name="Lease">The id of the key's lease in the source cluster, or null if the key has no lease.</param>
/// <param name="Version">The key's version, or 0 if the line records a deletion.</param>
internal readonly record struct BackupEntry(string Keyspace, KvBytes Key, KvBytes Value, string? Lease, ulong Version)
{
    /// <summary>Writes the fields of an entry into an open JSON object.</summary>
    public static void Write(Utf8JsonWriter json, in KvEntry entry)
    {
        WriteBytes(json, "key"u8, "key_base64"u8, entry.Key.Span);
        WriteBytes(json, "value"u8, "value_base64"u8, entry.Value.Span);
        if (entry.Version != 0) json.WriteNumber("version"u8, entry.Version);
        if (!entry.Lease.IsNone) json.WriteString("lease"u8, entry.Lease.ToString());
    }

    /// <summary>Reads the fields that <see cref="Write"/> wrote.</summary>
    public static BackupEntry Read(JsonElement json, string keyspace) => new(keyspace,
        ReadBytes(json, "key"u8, "key_base64"u8), ReadBytes(json, "value"u8, "value_base64"u8),
        json.TryGetProperty("lease"u8, out var lease) ? lease.GetString() : null,
        json.TryGetProperty("version"u8, out var version) ? version.GetUInt64() : 0);

    private static void WriteBytes(Utf8JsonWriter json, ReadOnlySpan<byte> textName, ReadOnlySpan<byte> base64Name,
        ReadOnlySpan<byte> bytes)
    {
        if (Utf8.IsValid(bytes)) json.WriteString(textName, bytes);
        else json.WriteBase64String(base64Name, bytes);
    }

    private static KvBytes ReadBytes(JsonElement json, ReadOnlySpan<byte> textName, ReadOnlySpan<byte> base64Name) =>
        json.TryGetProperty(textName, out var text)
            ? text.GetString() ?? throw new FormatException("A key or value is null.")
            : (KvBytes)json.GetProperty(base64Name).GetBytesFromBase64();
}
