using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace KvStore.Node.Tests.StateMachine.Updates;

/// <summary>Compares the patch code with a simple model that edits the trees of System.Text.Json.</summary>
public sealed class JsonModelTests
{
    private const int Rounds = 5000;
    private static readonly string[] Names = ["a", "b", "0", "1", "-", "", "~/", "é\"\n"];
    private static readonly string[] Scalars = ["null", "true", "1", "1.0", "10e-1", "-2", "\"a\"", "\"\\u0061\""];
    private static readonly string[] Operations = ["add", "add", "remove", "replace", "move", "copy", "test"];
    private readonly Random _random = new(1);

    [Fact]
    public void Random_patches_agree_with_the_model()
    {
        HashSet<string> outcomes = [];
        for (var round = 0; round < Rounds; round++)
        {
            var stored = NextJson(depth: 3);
            // The model keeps the document in an array, so that the root is edited like any other value.
            var holder = new JsonArray(JsonNode.Parse(stored));
            List<string> patch = [];
            string? failure = null;
            while (failure is null && patch.Count <= round % 4)
            {
                var (name, path, from) = (Pick(Operations), NextPath(holder[0]), NextPath(holder[0]));
                if ((name == "remove" && path.Length == 1)
                    || (name == "move" && from.Length < path.Length && path.Take(from.Length).SequenceEqual(from)))
                    continue;
                var value = NextJson(_random.Next(2));
                failure = Apply(holder, name, path, from, JsonNode.Parse(value));
                patch.Add(
                    $$"""{"op":"{{name}}","path":{{Pointer(path)}},"from":{{Pointer(from)}},"value":{{value}}}""");
                outcomes.Add(name + failure);
            }
            var actual = Update.Patch($"[{string.Join(',', patch)}]").ApplyTo(stored);
            Assert.True(failure is null ? Matches(holder[0], actual) : actual == $"!{failure} {patch.Count - 1}",
                $"{stored} with {string.Join(',', patch)} gave {actual}");
        }
        Assert.Equal(13, outcomes.Count);
    }

    [Fact]
    public void Random_merge_patches_agree_with_the_model()
    {
        for (var round = 0; round < Rounds; round++)
        {
            var (stored, patch) = (NextJson(depth: 3), NextJson(depth: 3));
            var actual = Update.Merge(patch).ApplyTo(stored);
            Assert.True(Matches(Merge(JsonNode.Parse(stored), JsonNode.Parse(patch)), actual),
                $"{stored} with {patch} gave {actual}");
        }
    }

    [Fact]
    public void Damaged_documents_are_refused_exactly_if_the_model_refuses_them()
    {
        const string alphabet = "{}[]\",:\\u0e-+. \t\0x";
        for (var round = 0; round < Rounds; round++)
        {
            var text = NextJson(depth: 2);
            var at = _random.Next(text.Length);
            text = text[..at] + alphabet[_random.Next(alphabet.Length)] + text[(at + _random.Next(2))..];
            if (_random.Next(8) == 0) text = text[..(at + 1)];
            var error = Record.Exception(
                () => JsonDocument.Parse(text, new() { AllowDuplicateProperties = false }).Dispose());
            var actual = Update.Patch("[]").ApplyTo(text);
            Assert.True(error is null ? actual == text : actual.StartsWith("!NotJson", StringComparison.Ordinal), text);
        }
    }

    private static bool Matches(JsonNode? expected, string actual) =>
        !actual.StartsWith('!') && JsonNode.DeepEquals(expected, JsonNode.Parse(actual));

    private static JsonNode? Merge(JsonNode? target, JsonNode? patch)
    {
        if (patch is not JsonObject changes) return patch?.DeepClone();
        var result = target?.DeepClone() as JsonObject ?? [];
        foreach (var (name, value) in changes)
        {
            if (value is null) result.Remove(name);
            else result[name] = Merge(result[name], value);
        }
        return result;
    }

    /// <returns>The reason for a refusal, or null.</returns>
    private static string? Apply(JsonArray holder, string name, string[] path, string[] from, JsonNode? value)
    {
        const string notFound = "PatchPathNotFound";
        var source = name is "move" or "copy" ? from : path;
        if (!TryFind(holder, source, out var found) && name != "add") return notFound;
        if (name == "test") return JsonNode.DeepEquals(found, value) ? null : "PatchTestFailed";
        if (name is "move" or "copy") value = found?.DeepClone();
        if (name is "move" or "remove" or "replace" && TryFind(holder, source[..^1], out var owner))
        {
            if (owner is JsonArray array) array.RemoveAt(IndexOf(source[^1]));
            else owner!.AsObject().Remove(source[^1]);
        }
        if (name == "remove") return null;
        if (path.Length == 1) holder.Clear();
        TryFind(holder, path[..^1], out var parent);
        if (parent is JsonObject members) members[path[^1]] = value;
        else if (parent is JsonArray items && (path[^1] == "-" ? items.Count : IndexOf(path[^1])) is var index
            && index <= items.Count) items.Insert(index, value);
        else return notFound;
        return null;
    }

    private static bool TryFind(JsonNode? node, string[] path, out JsonNode? found)
    {
        found = path is [] ? node : null;
        return path is [] || node switch
        {
            JsonObject members => members.ContainsKey(path[0]) && TryFind(members[path[0]], path[1..], out found),
            JsonArray items => IndexOf(path[0]) < items.Count && TryFind(items[IndexOf(path[0])], path[1..], out found),
            _ => false,
        };
    }

    private static int IndexOf(string segment) =>
        int.TryParse(segment, CultureInfo.InvariantCulture, out var index) ? index : int.MaxValue;

    private static string Pointer(string[] path) => JsonSerializer.Serialize(string.Concat(
        from segment in path.Skip(1)
        select "/" + segment.Replace("~", "~0", StringComparison.Ordinal)
            .Replace("/", "~1", StringComparison.Ordinal)));

    /// <summary>
    /// Returns a random path that starts at the array that wraps the document. Most of its segments exist.
    /// </summary>
    private string[] NextPath(JsonNode? node)
    {
        List<string> path = ["0"];
        while (_random.Next(10) < (node is JsonObject or JsonArray ? 8 : 1))
        {
            path.Add(node switch
            {
                JsonObject { Count: > 0 } members when _random.Next(4) > 0 => Pick([.. members.Select(m => m.Key)]),
                JsonArray => Pick(["0", "0", "1", "2", "-"]),
                _ => Pick(Names),
            });
            TryFind(node, [path[^1]], out node);
        }
        return [.. path];
    }

    private string NextJson(int depth)
    {
        var names = Names.Where(_ => _random.Next(3) == 0);
        return Space() + (depth == 0 ? 0 : _random.Next(4)) switch
        {
            0 => Pick(Scalars),
            1 => $"[{string.Join(',', names.Select(_ => NextJson(depth - 1)))}{Space()}]",
            _ => "{" + string.Join(',',
                names.Select(name => $"{Space()}{JsonSerializer.Serialize(name)}{Space()}:{NextJson(depth - 1)}"))
                + "}",
        } + Space();
    }

    private string Space() => Pick(["", "", " ", "\r\n\t"]);

    private string Pick(string[] choices) => choices[_random.Next(choices.Length)];
}
