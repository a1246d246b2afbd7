using System.Buffers;
using System.Text.Encodings.Web;
using System.Text.Json;

namespace KvStore.Cli.Exchange;

/// <summary>
/// Writes one JSON object per line. It never flushes the output, because each flush would end a compression block.
/// </summary>
internal sealed class JsonLines : IDisposable
{
    private readonly ArrayBufferWriter<byte> _line = new();
    private readonly Utf8JsonWriter _json;
    private readonly Stream _output;

    public JsonLines(Stream output)
    {
        _output = output;
        _json = new(_line, new JsonWriterOptions { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping });
    }

    /// <summary>Starts an object and returns the writer for its fields.</summary>
    public Utf8JsonWriter Begin()
    {
        _json.WriteStartObject();
        return _json;
    }

    public void End()
    {
        _json.WriteEndObject();
        _json.Flush();
        _json.Reset();
        _line.Write("\n"u8);
        _output.Write(_line.WrittenSpan);
        _line.ResetWrittenCount();
    }

    public void Dispose() => _json.Dispose();
}
