using System.Text.Json.Nodes;
using System.Text.RegularExpressions;

namespace KvStore.Server.Tests.Http;

/// <summary>The server's OpenAPI document, against which the tests check every successful exchange.</summary>
internal static class OpenApi
{
    public static JsonNode Document { get; } =
        JsonNode.Parse(typeof(KvStoreServer).Assembly.GetManifestResourceStream("openapi.json")!)!;

    public static JsonNode Resolve(JsonNode node) => (string?)node["$ref"] is { } reference
        ? reference.Split('/').Skip(1).Aggregate(Document, (parent, name) => parent[name]!) : node;

    /// <summary>Returns the operation of a request, or null if the document has none.</summary>
    public static JsonNode? Find(string method, string path) => Document["paths"]!.AsObject()
        .Where(each => Regex.IsMatch(path.Split('?')[0],
            $"^{Regex.Replace(each.Key.Replace("{key}", ".+", StringComparison.Ordinal), "{.*?}", "[^/]+")}$"))
        .Select(each => each.Value![method.ToLowerInvariant()]).FirstOrDefault();

    /// <summary>Checks that the schema declares all members with their types, and that required ones exist.</summary>
    public static void Check(JsonNode schema, JsonNode? value)
    {
        schema = Resolve(schema);
        switch ((string?)schema["type"])
        {
            case "object" when schema["properties"] is { } properties:
                Assert.All(schema["required"]?.AsArray() ?? [], name => Assert.NotNull(value![(string)name!]));
                foreach (var (name, member) in value!.AsObject())
                    Check(properties[name] ?? throw new InvalidOperationException($"{name} is undocumented"), member);
                break;
            case "array":
                foreach (var item in value!.AsArray()) Check(schema["items"]!, item);
                break;
            case "string": value!.GetValue<string>(); break;
            case "integer": value!.GetValue<long>(); break;
            case "boolean": value!.GetValue<bool>(); break;
        }
    }
}
