using System.Text.Json;

namespace KvStore.Client.Internal.Edits;

/// <summary>
/// Brings the elements of a stored array into the order in which a model has read them, which a set changes. An element
/// is recognized by the values that the model has written exactly as they are stored.
/// </summary>
internal static class ElementAlignment
{
    /// <param name="stored">The stored elements.</param>
    /// <param name="before">The model's elements.</param>
    /// <param name="distinct">The number of different elements in <paramref name="before"/>.</param>
    /// <returns>Null if the elements cannot be matched.</returns>
    public static JsonElement[]? Align(JsonElement[] stored, JsonElement[] before, int distinct)
    {
        if (stored.Length != before.Length) return null;
        var paths = new Dictionary<string, int>(StringComparer.OrdinalIgnoreCase);
        var storedTraits = Array.ConvertAll(stored, item => TraitsOf(item, -1, paths).ToArray());
        var modelTraits = Array.ConvertAll(before, item => TraitsOf(item, -1, paths).ToArray());
        var excess = new Dictionary<string, int>(StringComparer.Ordinal);
        foreach (var trait in storedTraits.SelectMany(item => item))
            excess[trait] = excess.GetValueOrDefault(trait) + 1;
        foreach (var trait in modelTraits.SelectMany(item => item)) excess[trait] = excess.GetValueOrDefault(trait) - 1;
        var candidates = storedTraits.Index().GroupBy(each => SignatureOf(each.Item), each => each.Index)
            .ToDictionary(places => places.Key, places => new Queue<int>(places));
        var order = new int[before.Length];
        for (var at = 0; at < order.Length; at++)
            if (!candidates.TryGetValue(SignatureOf(modelTraits[at]), out var rest) || !rest.TryDequeue(out order[at]))
                return null;
        // Elements with one signature are paired in order, which is unfounded if the model has another order.
        return candidates.Count < distinct && !order.SequenceEqual(order.Order())
            ? null : Array.ConvertAll(order, source => stored[source]);

        string SignatureOf(string[] traits) =>
            string.Join('\0', traits.Where(trait => excess[trait] == 0).Order(StringComparer.Ordinal));
    }

    /// <summary>Returns each scalar in a value with the number that <paramref name="paths"/> gives its path.</summary>
    private static IEnumerable<string> TraitsOf(JsonElement value, int path, Dictionary<string, int> paths)
    {
        return value.ValueKind switch
        {
            JsonValueKind.Object => value.EnumerateObject()
                .SelectMany(member => TraitsOf(member.Value, NumberOf($"{path}/{member.Name}"), paths)),
            JsonValueKind.Array => value.EnumerateArray().SelectMany(item => TraitsOf(item, path, paths)),
            _ => [$"{path}:{value}"],
        };

        int NumberOf(string name) => paths.TryAdd(name, paths.Count) ? paths.Count - 1 : paths[name];
    }
}
