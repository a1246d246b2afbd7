using System.Text.Json;
using System.Text.Unicode;

namespace KvStore.Cli.Exchange;

/// <summary>
/// Reads the output of <c>consul kv export</c>: <c>[{"key":"a","flags":0,"value":"BASE64"}]</c>, or its items as lines.
/// </summary>
internal static class ConsulExport
{
    /// <summary>The accepted fields. Only Consul Enterprise exports "namespace" and "partition".</summary>
    private static readonly KnownFields Fields = new("key", "flags", "value", "namespace", "partition");

    /// <summary>
    /// Recognizes a Consul entry by its "flags" field, the only sign that its value is base64. In kvctl's own format,
    /// the value is plain text.
    /// </summary>
    public static bool IsEntry(JsonElement json) =>
        json.ValueKind == JsonValueKind.Object && json.TryGetProperty("flags"u8, out _);

    /// <summary>
    /// Reads an entry from a JSON line, and rejects it unless its base64 value decodes to UTF-8. The check detects
    /// values that were already decoded by the script that split the export into lines: plain text such as "true" can
    /// be valid base64, but rarely decodes to valid UTF-8.
    /// </summary>
    /// <exception cref="FormatException">The line is not an entry of a Consul export with a text value.</exception>
    public static EntryLine ReadLine(JsonElement json, long line) =>
        Read(json, line) is var entry && Utf8.IsValid(entry.Value.Memory.Span) ? entry : throw new FormatException(
            "the value is not the base64 of a text; import the whole Consul export if it is binary, or remove the "
            + "field 'flags' if it is already decoded");

    /// <exception cref="FormatException">The item is not an entry of a Consul export.</exception>
    public static EntryLine Read(JsonElement json, long line)
    {
        if (!IsEntry(json))
            throw new FormatException("flags is missing, although the first item indicates a Consul export");
        Fields.Check(json);
        var flags = EntryLine.Number(json.GetProperty("flags"), "flags");
        if (!json.TryGetProperty("key", out var key) || key.ValueKind != JsonValueKind.String)
            throw new FormatException("key is missing or not a string");
        if (!json.TryGetProperty("value", out var value)) throw new FormatException("value is missing");
        byte[]? bytes = [];
        if (value.ValueKind != JsonValueKind.Null
            && (value.ValueKind != JsonValueKind.String || !value.TryGetBytesFromBase64(out bytes)))
            throw new FormatException("value is not base64, although the field 'flags' indicates a Consul export");
        return new EntryLine(line, null, key.GetString()!, bytes, null, 0) { HadFlags = flags != 0 };
    }
}
