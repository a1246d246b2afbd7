using System.Text.Json;
using KvStore.Cli.Output;
using KvStore.Client;

namespace KvStore.Cli.Exchange;

/// <summary>
/// Writes keys for <see cref="EntryLine"/> to read. Bytes that are no UTF-8 become base64 under the field's name with
/// `_base64`.
/// </summary>
internal sealed class EntryLineWriter(Stream output, KeyEncoding keys) : IDisposable
{
    private readonly JsonLines _lines = new(output);

    /// <param name="keyspace">Null: it is not named.</param>
    /// <param name="entry">The key.</param>
    /// <param name="version">How often it was written; 0: not told.</param>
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
