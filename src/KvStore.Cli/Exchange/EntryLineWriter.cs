using System.Text.Json;
using KvStore.Cli.Output;
using KvStore.Client;

namespace KvStore.Cli.Exchange;

/// <summary>
/// Writes entries in the format that <see cref="EntryLine"/> reads. Bytes that are not valid UTF-8 are written as
/// base64, in a field with the suffix `_base64`.
/// </summary>
internal sealed class EntryLineWriter(Stream output, KeyEncoding keys) : IDisposable
{
    private readonly JsonLines _lines = new(output);

    /// <param name="keyspace">The keyspace, or null to omit the field.</param>
    /// <param name="entry">The entry to write.</param>
    /// <param name="version">The key's version, or 0 to omit the field.</param>
    public void Write(string? keyspace, KvEntry entry, ulong version = 0)
    {
        var json = _lines.Begin();
        if (keyspace is not null) json.WriteString("keyspace", keyspace);
        WriteFields(json, entry with { Key = keys.Write(entry.Key), Version = version });
        _lines.End();
    }

    public static void WriteFields(Utf8JsonWriter json, KvEntry entry)
    {
        JsonPrinter.WriteBytes(json, "key", entry.Key.Span);
        JsonPrinter.WriteBytes(json, "value", entry.Value.Span);
        if (entry.Version != 0) json.WriteNumber("version", entry.Version);
        if (!entry.Lease.IsNone) json.WriteString("lease", entry.Lease.ToString());
        if (entry.TimeToLive is { } ttl) json.WriteNumber("ttl_ms", (long)ttl.TotalMilliseconds);
    }

    public void Dispose() => _lines.Dispose();
}
