using System.Buffers;
using System.Text.Encodings.Web;
using System.Text.Json;

namespace KvStore.Cli.Exchange;

/// <summary>Writes the JSON of an imported value without white space. Numbers keep all their digits.</summary>
internal static class CompactJson
{
    private static readonly JsonWriterOptions Options = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    public static byte[] Of(Action<Utf8JsonWriter> write)
    {
        var buffer = new ArrayBufferWriter<byte>();
        using (var writer = new Utf8JsonWriter(buffer, Options)) write(writer);
        return buffer.WrittenSpan.ToArray();
    }

    public static byte[] Of(JsonElement json) => Of(json.WriteTo);
}
