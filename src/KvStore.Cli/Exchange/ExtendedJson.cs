using System.Globalization;
using System.Text.Json;

namespace KvStore.Cli.Exchange;

/// <summary>
/// Converts MongoDB's Extended JSON, relaxed or canonical, to the plain JSON that indexes and SDKs read. Object ids,
/// UUIDs, binary data and dates become strings, and numbers keep their digits. A value without a plain form, such as
/// NaN or a regular expression, stays an object.
/// </summary>
internal static class ExtendedJson
{
    private static readonly long MillisecondsMin = DateTimeOffset.MinValue.ToUnixTimeMilliseconds();
    private static readonly long MillisecondsMax = DateTimeOffset.MaxValue.ToUnixTimeMilliseconds();

    public static byte[] ToPlain(JsonElement record) => CompactJson.Of(writer => Write(record, writer));

    private static void Write(JsonElement json, Utf8JsonWriter writer)
    {
        if (json.ValueKind == JsonValueKind.Array)
        {
            writer.WriteStartArray();
            foreach (var item in json.EnumerateArray()) Write(item, writer);
            writer.WriteEndArray();
        }
        else if (json.ValueKind != JsonValueKind.Object)
        {
            json.WriteTo(writer);
        }
        else if (json.GetPropertyCount() != 1 || !TryUnwrap(json.EnumerateObject().First(), writer))
        {
            writer.WriteStartObject();
            foreach (var field in json.EnumerateObject())
            {
                writer.WritePropertyName(field.Name);
                Write(field.Value, writer);
            }
            writer.WriteEndObject();
        }
    }

    private static bool TryUnwrap(JsonProperty wrapper, Utf8JsonWriter writer)
    {
        var value = wrapper.Value;
        if (wrapper.Name is "$numberInt" or "$numberLong" or "$numberDouble" or "$numberDecimal")
        {
            if (NumberText.ToJson(TextOf(value) ?? "") is not { } number) return false;
            writer.WriteRawValue(number);
            return true;
        }
        var text = wrapper.Name switch
        {
            "$oid" or "$uuid" => TextOf(value),
            "$date" => TextOf(value) ?? TimeOf(value),
            "$binary" => BinaryOf(value),
            _ => null,
        };
        if (text is not null) writer.WriteStringValue(text);
        return text is not null;
    }

    /// <summary>Formats milliseconds since 1970 as the relaxed form would.</summary>
    private static string? TimeOf(JsonElement date) =>
        long.TryParse(FieldOf(date, "$numberLong") ?? date.GetRawText(), CultureInfo.InvariantCulture, out var time)
        && time >= MillisecondsMin && time <= MillisecondsMax
            ? DateTimeOffset.FromUnixTimeMilliseconds(time)
                .ToString("yyyy-MM-dd'T'HH:mm:ss.FFF'Z'", CultureInfo.InvariantCulture)
            : null;

    /// <summary>Subtype 0 is plain bytes, which stay base64, and subtype 4 is a UUID.</summary>
    private static string? BinaryOf(JsonElement binary)
    {
        var (base64, uuid) = (FieldOf(binary, "base64"), new byte[16]);
        return FieldOf(binary, "subType") switch
        {
            "0" or "00" => base64,
            "4" or "04" when Convert.TryFromBase64String(base64 ?? "", uuid, out var length) && length == uuid.Length =>
                new Guid(uuid, bigEndian: true).ToString(),
            _ => null,
        };
    }

    private static string? FieldOf(JsonElement json, string name) =>
        json.ValueKind == JsonValueKind.Object && json.TryGetProperty(name, out var field) ? TextOf(field) : null;

    private static string? TextOf(JsonElement json) => json.ValueKind == JsonValueKind.String ? json.GetString() : null;
}
