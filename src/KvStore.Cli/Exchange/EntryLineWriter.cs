using KvStore.Cli.Output;
using KvStore.Client;
using KvStore.Client.Indexes;

namespace KvStore.Cli.Exchange;

/// <summary>
/// Writes entries in the format that <see cref="EntryLine"/> reads. Bytes that are not valid UTF-8 are written as
/// base64, in a field with the suffix `_base64`.
/// </summary>
internal sealed class EntryLineWriter(Stream output, KeyEncoding keys, TimeProvider time) : IDisposable
{
    private readonly JsonLines _lines = new(output);

    /// <param name="keyspace">The keyspace, or null to omit the field.</param>
    /// <param name="entry">The entry to write.</param>
    public void Write(string? keyspace, KvEntry entry)
    {
        var json = _lines.Begin();
        if (keyspace is not null) json.WriteString("keyspace", keyspace);
        JsonPrinter.WriteBytes(json, "key", keys.Write(entry.Key).Span);
        JsonPrinter.WriteBytes(json, "value", entry.Value.Span);

        if (!entry.Lease.IsNone) json.WriteString("lease", entry.Lease.ToString());
        if (entry.TimeToLive is { } ttl)
        {
            json.WriteNumber("ttl_ms", (long)ttl.TotalMilliseconds);
            json.WriteString("expires", (time.GetUtcNow() + ttl).UtcDateTime);
        }
        _lines.End();
    }

    /// <param name="keyspace">The keyspace, or null to omit the field.</param>
    /// <param name="index">The index to write.</param>
    public void Write(string? keyspace, KvIndexDefinition index)
    {
        var json = _lines.Begin();
        if (keyspace is not null) json.WriteString("keyspace", keyspace);
        IndexLine.WriteFields(json, index, keys);
        _lines.End();
    }

    public void Dispose() => _lines.Dispose();
}
