using System.Text.Json;
using KvStore.Cli.Output;
using KvStore.Client;
using KvStore.Client.Indexes;

namespace KvStore.Cli.Exchange;

/// <summary>The definition of an index in the JSON Lines format of import and export.</summary>
internal static class IndexLine
{
    private static readonly KnownFields Fields =
        new("keyspace", "index", "prefix", "prefix_base64", "unique", "fields");
    private static readonly KnownFields FieldsOfField =
        new("pointer", "type", "lowercase", "fold", "required", "each", "segments", "subprefix");

    public static bool IsIndex(JsonElement json) =>
        json.TryGetProperty("index"u8, out _) && json.TryGetProperty("fields"u8, out _);

    public static void WriteFields(Utf8JsonWriter json, KvIndexDefinition index, KeyEncoding keys)
    {
        json.WriteString("index", index.Name);
        JsonPrinter.WriteBytes(json, "prefix", keys.Write(index.Prefix).Span);
        WriteFlag(json, "unique", index.IsUnique);

        json.WriteStartArray("fields");
        foreach (var field in index.Fields) Write(json, field);
        json.WriteEndArray();
    }

    /// <exception cref="FormatException">The definition is not valid.</exception>
    public static KvIndexDefinition Read(JsonElement json, KeyEncoding keys)
    {
        Fields.Check(json);
        var fields = json.GetProperty("fields");
        if (fields.ValueKind != JsonValueKind.Array) throw new FormatException("fields is not an array");

        KvBytes prefix = json.TryGetProperty("prefix", out _) ? keys.Read(Text(json, "prefix"))
            : EntryLine.Base64(json, "prefix");
        return new(prefix, Text(json, "index"), [.. fields.EnumerateArray().Select(ReadField)])
        {
            IsUnique = Flag(json, "unique"),
        };
    }

    private static void Write(Utf8JsonWriter json, KvIndexField field)
    {
        json.WriteStartObject();
        if (field.Type != KvIndexFieldType.Tenant) json.WriteString("pointer", field.Pointer);
        json.WriteString("type", EnumText.Lowercase(field.Type));
        WriteFlag(json, "lowercase", field.IsLowercase);
        WriteFlag(json, "fold", field.IsFolded);
        WriteFlag(json, "required", field.IsRequired);
        WriteFlag(json, "each", field.IsArray);
        if (field.Segments > 0) json.WriteNumber("segments", field.Segments);
        if (field.Subprefix.Length > 0) json.WriteString("subprefix", field.Subprefix);
        json.WriteEndObject();
    }

    private static void WriteFlag(Utf8JsonWriter json, string name, bool isSet)
    {
        if (isSet) json.WriteBoolean(name, true);
    }

    private static KvIndexField ReadField(JsonElement json)
    {
        if (json.ValueKind != JsonValueKind.Object) throw new FormatException("a field of the index is not an object");
        FieldsOfField.Check(json);

        var name = Text(json, "type");
        if (!name.All(char.IsAsciiLetter) || !Enum.TryParse(name, ignoreCase: true, out KvIndexFieldType type))
            throw new FormatException($"'{Excerpt.Of(name)}' is not a type of an index field");
        var segments = json.TryGetProperty("segments", out var number) ? EntryLine.Number(number, "segments") : 0;

        return new(Text(json, "pointer"), type)
        {
            IsLowercase = Flag(json, "lowercase"),
            IsFolded = Flag(json, "fold"),
            IsRequired = Flag(json, "required"),
            IsArray = Flag(json, "each"),
            Segments = int.CreateSaturating(segments),
            Subprefix = Text(json, "subprefix"),
        };
    }

    private static string Text(JsonElement json, string name) =>
        json.TryGetProperty(name, out var text) ? EntryLine.Text(text, name) : "";

    private static bool Flag(JsonElement json, string name) => json.TryGetProperty(name, out var flag)
        && (flag.ValueKind is JsonValueKind.True or JsonValueKind.False
            ? flag.GetBoolean() : throw new FormatException($"{name} is neither true nor false"));
}
