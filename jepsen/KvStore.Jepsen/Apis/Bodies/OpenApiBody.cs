using System.Text.Json.Nodes;
using System.Text.RegularExpressions;

namespace KvStore.Jepsen.Apis.Bodies;

/// <summary>One content type that an operation of an OpenAPI description accepts.</summary>
/// <param name="Path">The path, with a value for each parameter.</param>
/// <param name="Members">The members of the body, arrays first, or one empty name if the schema lists none.</param>
internal sealed record OpenApiBody(string Method, string Path, string ContentType, IReadOnlyList<string> Members)
{
    public static IEnumerable<OpenApiBody> AllOf(JsonNode description) =>
        from path in description["paths"]!.AsObject()
        from operation in path.Value!.AsObject()
        let body = Resolve(description, (operation.Value as JsonObject)?["requestBody"])
        from content in body?["content"]!.AsObject() ?? []
        select new OpenApiBody(operation.Key.ToUpperInvariant(), Regex.Replace(path.Key, @"\{\w+\}", ValueOf),
            content.Key, MembersOf(Resolve(description, content.Value!["schema"])));

    private static string ValueOf(Match parameter) => parameter.Value == "{keyspace}" ? NodeApis.DefaultKeyspace : "1";

    private static string[] MembersOf(JsonNode? schema) => schema?["properties"] is JsonObject { Count: > 0 } members
        ? [.. members.OrderBy(member => member.Value!["items"] is null).Select(member => member.Key)] : [""];

    public static JsonNode? Resolve(JsonNode description, JsonNode? node) => (string?)node?["$ref"] is { } reference
        ? reference.Split('/').Skip(1).Aggregate(description, (parent, name) => parent[name]!) : node;
}
