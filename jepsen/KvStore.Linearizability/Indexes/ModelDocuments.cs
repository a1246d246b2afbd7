using System.Text.Json.Nodes;

namespace KvStore.Linearizability.Indexes;

/// <summary>
/// Draws the documents of <see cref="ModelIndex.All"/>. Each has a stamp that identifies its write, so a record that
/// has the same value in two reads was not written in between.
/// </summary>
public static class ModelDocuments
{
    /// <summary>A value that a store must refuse under any index.</summary>
    public const string Malformed = "not JSON";

    /// <summary>
    /// The names of a pair of records that are only ever swapped, atomically. Every consistent state has each name
    /// exactly once.
    /// </summary>
    public const string PairPrefix = "pair-", FirstOfPair = PairPrefix + "a", SecondOfPair = PairPrefix + "b";

    /// <param name="next">Returns a random number below its argument.</param>
    /// <param name="indexes">The indexes whose fields the document may have. Some are null or missing.</param>
    public static string Draw(Func<int, int> next, long stamp, IEnumerable<ModelIndex> indexes) =>
        Compose(next, stamp, indexes.SelectMany(index => index.Fields).Where(_ => next(10) > 0));

    /// <summary>Draws a merge patch, which may change no indexed field at all.</summary>
    public static string DrawPatch(Func<int, int> next, long stamp, IEnumerable<ModelIndex> indexes) =>
        Compose(next, stamp, indexes.SelectMany(index => index.Fields).Where(_ => next(5) == 0));

    public static string Named(string name, long stamp) => $$"""{"stamp":{{stamp}},"name":"{{name}}"}""";

    public static long? StampOf(string? value) => value is ['{', ..] ? (long?)JsonNode.Parse(value)!["stamp"] : null;

    private static string Compose(Func<int, int> next, long stamp, IEnumerable<ModelField> fields)
    {
        var members = fields.Where(field => field.Type != ModelFieldType.Tenant).Select(field => $",\"{field.Member}\":"
            + (next(10) == 0 ? "null"
            : field.IsArray ? $"[{string.Join(',', Enumerable.Range(0, next(4)).Select(_ => field.Draw(next)))}]"
            : field.Draw(next)));
        return $$"""{"stamp":{{stamp}}{{string.Concat(members)}}}""";
    }
}
