using System.Text.Json.Nodes;

namespace KvStore.Chart;

/// <summary>Reads fields of Kubernetes objects by paths such as <c>metadata/name</c>.</summary>
internal static class JsonFields
{
    public static JsonNode? At(this JsonNode? node, string path) =>
        path.Split('/').Aggregate(node, (parent, field) => parent?[field]);

    /// <summary>Returns an empty string for a missing field.</summary>
    public static string Text(this JsonNode? node, string path) => node.At(path)?.ToString() ?? "";

    public static List<JsonNode> Items(this JsonNode? node, string path) =>
        [.. node.At(path)?.AsArray().OfType<JsonNode>() ?? []];
}
