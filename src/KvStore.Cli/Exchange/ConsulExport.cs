using System.Text.Json;

namespace KvStore.Cli.Exchange;

/// <summary>
/// Reads the output of <c>consul kv export</c>: <c>[{"key":"a","flags":0,"value":"BASE64"}]</c>, or its items as lines.
/// </summary>
internal static class ConsulExport
{
    private static readonly KnownFields Fields = new("key", "flags", "value");

    /// <summary>Only "flags" shows that the value is base64. The JSON of kvctl has plain text there.</summary>
    public static bool IsEntry(JsonElement json) =>
        json.ValueKind == JsonValueKind.Object && json.TryGetProperty("flags"u8, out _);

    /// <exception cref="FormatException">The item is not an entry of a Consul export.</exception>
    public static EntryLine Read(JsonElement json, long line)
    {
        if (!IsEntry(json))
            throw new FormatException("flags is missing, so the array is not the output of consul kv export");
        Fields.Check(json);
        var flags = EntryLine.Number(json.GetProperty("flags"), "flags");
        if (!json.TryGetProperty("key", out var key) || key.ValueKind != JsonValueKind.String)
            throw new FormatException("key is missing or not a string");
        if (!json.TryGetProperty("value", out var value)) throw new FormatException("value is missing");
        byte[]? bytes = [];
        if (value.ValueKind != JsonValueKind.Null
            && (value.ValueKind != JsonValueKind.String || !value.TryGetBytesFromBase64(out bytes)))
            throw new FormatException("value is not base64");
        return new EntryLine(line, null, key.GetString()!, bytes, null, 0) { HadFlags = flags != 0 };
    }
}
