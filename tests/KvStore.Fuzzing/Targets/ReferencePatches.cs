using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using KvStore.Shared.Updates;

namespace KvStore.Fuzzing.Targets;

/// <summary>JSON Merge Patch (RFC 7396) and JSON Patch (RFC 6902) on trees. Both may change the document.</summary>
internal static partial class ReferencePatches
{
    public static JsonNode? Merge(JsonNode? document, JsonNode? patch)
    {
        if (patch is not JsonObject changes) return patch?.DeepClone();
        var result = document as JsonObject ?? [];
        foreach (var (name, change) in changes)
        {
            result.TryGetPropertyValue(name, out var old);
            result.Remove(name);
            if (change is not null) result[name] = Merge(old, change);
        }
        return result;
    }

    public static bool TryPatch(JsonNode? document, JsonNode? patch, out JsonNode? result)
    {
        // With a parent, the root needs no special cases.
        var holder = new JsonObject { [""] = document };
        var isApplied = patch is JsonArray operations && operations.All(
            each => each is JsonObject operation && TryApply(holder, operation) && IsWithinLimits(holder[""]));
        result = holder[""];
        return isApplied;
    }

    private static bool TryApply(JsonObject holder, JsonObject operation)
    {
        if (StepsOf(operation["path"]) is not { } path) return false;
        var hasValue = operation.TryGetPropertyValue("value", out var value);
        var from = StepsOf(operation["from"]);
        return TextOf(operation["op"]) switch
        {
            "add" => hasValue && TryAdd(holder, path, value),
            "remove" => path.Length > 1 && TryRemove(holder, path),
            "replace" => hasValue && TryRemove(holder, path) && TryAdd(holder, path, value),
            "test" => hasValue && TryFind(holder, path, out var found) && JsonNode.DeepEquals(found, value),
            "copy" => from is not null && TryFind(holder, from, out value) && TryAdd(holder, path, value),
            "move" => from is not null && !(path.Length > from.Length && path.Take(from.Length).SequenceEqual(from))
                && TryFind(holder, from, out value) && TryRemove(holder, from) && TryAdd(holder, path, value),
            _ => false,
        };
    }

    private static bool TryFind(JsonNode holder, string[] path, out JsonNode? value)
    {
        value = holder;
        foreach (var step in path)
        {
            if (value is JsonArray array && IndexOf(step) < array.Count) value = array[IndexOf(step)];
            else if (value is not JsonObject members || !members.TryGetPropertyValue(step, out value)) return false;
        }
        return true;
    }

    private static bool TryAdd(JsonNode holder, string[] path, JsonNode? value)
    {
        if (!TryFind(holder, path[..^1], out var parent)) return false;
        if (parent is JsonObject members) members[path[^1]] = value?.DeepClone();
        else if (parent is JsonArray array && (path[^1] == "-" ? array.Count : IndexOf(path[^1])) is var index
            && index <= array.Count) array.Insert(index, value?.DeepClone());
        else return false;
        return true;
    }

    private static bool TryRemove(JsonNode holder, string[] path)
    {
        if (!TryFind(holder, path, out _) || !TryFind(holder, path[..^1], out var parent)) return false;
        if (parent is JsonArray array) array.RemoveAt(IndexOf(path[^1]));
        else parent!.AsObject().Remove(path[^1]);
        return true;
    }

    private static bool IsWithinLimits(JsonNode? document) => DepthOf(document) <= UpdateLimits.JsonDepthMax;

    private static int DepthOf(JsonNode? node) => node switch
    {
        JsonObject members => 1 + members.Select(member => DepthOf(member.Value)).DefaultIfEmpty().Max(),
        JsonArray elements => 1 + elements.Select(DepthOf).DefaultIfEmpty().Max(),
        _ => 0,
    };

    /// <summary>Returns the steps of a pointer. The first is empty, and leads from the holder to the root.</summary>
    private static string[]? StepsOf(JsonNode? pointer) => TextOf(pointer) is { } text && Pointer().IsMatch(text)
        ? [.. text.Split('/').Select(step => step.Replace("~1", "/").Replace("~0", "~"))] : null;

    private static string? TextOf(JsonNode? node) =>
        node?.GetValueKind() == JsonValueKind.String ? (string?)node : null;

    private static int IndexOf(string step) =>
        int.TryParse(step, NumberStyles.None, null, out var index) && $"{index}" == step ? index : int.MaxValue;

    [GeneratedRegex(@"^(/([^~]|~[01])*)?\z")]
    private static partial Regex Pointer();
}
