using System.Globalization;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using KvStore.Jepsen.Apis.Bodies;

namespace KvStore.Jepsen.Requests.Generation;

/// <summary>Generates JSON from the schemas of an OpenAPI description, and harvests the members of responses.</summary>
internal static class JsonDocuments
{
    public static JsonNode? Generate(JsonNode reference, string name, Draw draw, int depth = 0)
    {
        var (schema, term) = (OpenApiBody.Resolve(reference.Root, reference)!, TermOf(name));
        if (schema["enum"] is JsonArray choices && !draw.IsExtreme())
            return draw.Random.Pick([.. choices])?.DeepClone();
        return (string?)schema["type"] switch
        {
            "object" when schema["properties"] is JsonObject members => ObjectOf(schema, members, draw, depth),
            "array" when schema["items"]!["additionalProperties"] is null =>
                new JsonArray([.. draw.Elements().Select(_ => Generate(schema["items"]!, name, draw, depth))]),
            "string" when name.EndsWith("Base64", StringComparison.Ordinal) => Convert.ToBase64String(draw.Bytes(term)),
            "string" => Encoding.UTF8.GetString(BytesOf(name, draw)),
            "integer" => JsonNode.Parse(draw.Number(term).ToString(CultureInfo.InvariantCulture)),
            "boolean" => !draw.OneIn(4),
            // The schema leaves the value open, as for a patch.
            null or "object" or "array" => Encoding.UTF8.GetString(Vocabulary.Pick(term, draw.Random)) is var text
                && text[0] is '{' or '[' ? JsonNode.Parse(text) : draw.Text(term),
            var type => throw new InvalidOperationException($"No generator exists for the type {type} of {name}."),
        };
    }

    /// <summary>Adds the strings and numbers, with one random element of each array.</summary>
    public static void Collect(string name, JsonElement value, Fields fields, Random random)
    {
        if (value.ValueKind == JsonValueKind.Object)
            foreach (var member in value.EnumerateObject()) Collect(member.Name, member.Value, fields, random);
        else if (value.ValueKind == JsonValueKind.Array && value.GetArrayLength() > 0)
            Collect(name, value[random.Next(value.GetArrayLength())], fields, random);
        else if (value.ValueKind is JsonValueKind.String or JsonValueKind.Number)
            fields.TryAdd(TermOf(name), name.EndsWith("Base64", StringComparison.Ordinal) ? value.GetBytesFromBase64()
                : Encoding.UTF8.GetBytes(name == "lease" ? $"{Convert.ToUInt64($"{value}", 16)}" : $"{value}"));
    }

    public static string TermOf(string name) => name == "id" ? "jobid" : Vocabulary.TermOf(name);

    /// <summary>Returns the text of a parameter or a member. Only this API has hexadecimal lease ids.</summary>
    public static byte[] BytesOf(string name, Draw draw) => draw.Bytes(TermOf(name)) is var bytes && name == "lease"
        && ulong.TryParse(bytes, CultureInfo.InvariantCulture, out var id) ? Encoding.UTF8.GetBytes($"{id:x}") : bytes;

    private static JsonObject ObjectOf(JsonNode schema, JsonObject members, Draw draw, int depth)
    {
        List<string> names = [.. members.Select(member => member.Key)];
        List<string> required = [.. schema["required"]?.AsArray().Select(name => (string)name!) ?? []];
        // An object that has only other objects as members is a choice among them, and so are KEY and KEYBase64.
        if (members.All(member => member.Value!["$ref"] is not null) && !draw.IsExtreme())
            names = required = [draw.Random.Pick(names)];
        else if (!draw.IsExtreme())
            names = [.. names.GroupBy(name => name.Replace("Base64", ""))
                .Select(forms => draw.OneIn(4) ? forms.Last() : forms.First())];
        return new(draw.Choose(schema.Parent is JsonObject ? schema.GetPropertyName() : "", names, TermOf,
            required.Contains, depth)
            .Select(name => KeyValuePair.Create(name, Generate(members[name]!, name, draw, depth + 1))));
    }
}
