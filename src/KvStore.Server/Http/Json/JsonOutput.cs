extern alias sdk;
using System.Buffers;
using System.Globalization;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Unicode;
using sdk::KvStore.Client;

namespace KvStore.Server.Http.Json;

/// <summary>Writes the JSON of responses.</summary>
internal static class JsonOutput
{
    /// <summary>The JSON is never embedded in HTML, so only the characters that JSON requires are escaped.</summary>
    private static readonly JsonWriterOptions Options = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    private static readonly SearchValues<byte> BinaryBytes = SearchValues.Create(
        [.. Enumerable.Range(0, ' ').Append(0x7F).Where(code => code is not ('\t' or '\n' or '\r')).Select(
            code => (byte)code)]);

    /// <summary>Returns an object with the members that the callback writes.</summary>
    public static ReadOnlyMemory<byte> Serialize(Action<Utf8JsonWriter> members)
    {
        // The JSON writer would grow a smaller buffer by 4 KiB as soon as its worst-case estimate does not fit.
        var buffer = new ArrayBufferWriter<byte>(1 << 10);
        using (var json = new Utf8JsonWriter(buffer, Options))
        {
            json.WriteStartObject();
            members(json);
            json.WriteEndObject();
        }
        return buffer.WrittenMemory;
    }

    public static void WriteObject(this Utf8JsonWriter json, string name, Action members)
    {
        json.WriteStartObject(name);
        members();
        json.WriteEndObject();
    }

    /// <summary>Writes an array with one object for each item.</summary>
    public static void WriteObjects<T>(this Utf8JsonWriter json, string name, IEnumerable<T> items, Action<T> members)
    {
        json.WriteStartArray(name);
        foreach (var item in items)
        {
            json.WriteStartObject();
            members(item);
            json.WriteEndObject();
        }
        json.WriteEndArray();
    }

    /// <summary>Writes text as the member NAME, and any other bytes as the member NAMEBase64.</summary>
    public static void WriteBytes(this Utf8JsonWriter json, string name, ReadOnlySpan<byte> bytes)
    {
        if (Utf8.IsValid(bytes) && !bytes.ContainsAny(BinaryBytes)) json.WriteString(name, bytes);
        else json.WriteBase64String($"{name}Base64", bytes);
    }

    /// <summary>Writes a 64-bit integer as a string, because JavaScript would round a large JSON number.</summary>
    public static void WriteInteger(this Utf8JsonWriter json, string name, Int128 number) =>
        json.WriteString(name, number.ToString(CultureInfo.InvariantCulture));

    public static void WriteMilliseconds(this Utf8JsonWriter json, string name, TimeSpan time) =>
        json.WriteNumber(name, (long)Math.Ceiling(time.TotalMilliseconds));

    public static void WriteLease(this Utf8JsonWriter json, ulong lease)
    {
        if (lease != 0) json.WriteString("lease", new KvLeaseId(lease).ToString());
    }

    /// <summary>Writes the members of an entry. A deleted key has only its key and its last revision.</summary>
    public static void WriteEntry(this Utf8JsonWriter json, KvEntry entry,
        KvScanContent content = KvScanContent.KeysAndValues)
    {
        json.WriteBytes("key", entry.Key.Span);
        json.WriteInteger("modRevision", entry.ModRevision);
        if (entry.CreateRevision == 0 && entry.Version == 0) return;
        if (content == KvScanContent.KeysAndValues) json.WriteBytes("value", entry.Value.Span);
        json.WriteInteger("createRevision", entry.CreateRevision);
        json.WriteInteger("version", entry.Version);
        json.WriteLease(entry.Lease.Value);
        if (entry.TimeToLive is { } left) json.WriteMilliseconds("ttlMs", left);
    }
}
