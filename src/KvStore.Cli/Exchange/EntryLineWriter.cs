using System.Buffers;
using System.Text.Encodings.Web;
using System.Text.Json;
using KvStore.Cli.Output;
using KvStore.Client;

namespace KvStore.Cli.Exchange;

/// <summary>
/// Writes keys for <see cref="EntryLine"/> to read. Bytes that are no UTF-8 become base64 under the field's name with
/// `_base64`.
/// </summary>
internal sealed class EntryLineWriter : IDisposable
{
    /// <summary>A JSON writer flushes its stream with each line, which would end a compressed block there.</summary>
    private readonly ArrayBufferWriter<byte> _line = new();
    private readonly Utf8JsonWriter _json;
    private readonly Stream _output;
    private readonly KeyEncoding _keys;

    public EntryLineWriter(Stream output, KeyEncoding keys)
    {
        (_output, _keys) = (output, keys);
        _json = new(_line, new JsonWriterOptions { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping });
    }

    /// <param name="keyspace">Null: it is not named.</param>
    /// <param name="entry">The key.</param>
    /// <param name="version">How often it was written; 0: not told.</param>
    public void Write(string? keyspace, KvEntry entry, ulong version = 0)
    {
        _json.WriteStartObject();
        if (keyspace is not null) _json.WriteString("keyspace", keyspace);
        JsonPrinter.WriteBytes(_json, "key", _keys.Write(entry.Key).Span);
        JsonPrinter.WriteBytes(_json, "value", entry.Value.Span);
        if (version != 0) _json.WriteNumber("version", version);
        if (!entry.Lease.IsNone) _json.WriteString("lease", entry.Lease.ToString());
        _json.WriteEndObject();
        _json.Flush();
        _json.Reset();
        _line.Write("\n"u8);
        _output.Write(_line.WrittenSpan);
        _line.ResetWrittenCount();
    }

    public void Dispose() => _json.Dispose();
}
