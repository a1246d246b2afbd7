using System.Text.Json;
using Record = System.Collections.Generic.KeyValuePair<string, string>;

namespace KvStore.Linearizability.Indexes;

/// <summary>A query of a <see cref="ModelIndex"/>, which computes its result from all records.</summary>
/// <param name="Index">The name of the index.</param>
/// <param name="Equal">The JSON values of the leading fields.</param>
public sealed record ModelQuery(string Index, params string[] Equal)
{
    public ModelBound? Lower { get; init; }

    public ModelBound? Upper { get; init; }

    public string? StartsWith { get; init; }

    public bool IsDescending { get; init; }

    private ModelField[] Fields => ModelIndex.Find(Index).Fields;

    /// <param name="next">Returns a random number below its argument.</param>
    public static ModelQuery Draw(Func<int, int> next, ModelIndex index)
    {
        string[] equal = [.. index.Fields.Take(next(index.Fields.Length + 1)).Select(field => field.Draw(next))];
        var query = new ModelQuery(index.Name, equal) { IsDescending = next(2) == 0 };
        if (index.Fields.ElementAtOrDefault(equal.Length) is not { } last) return query;
        if (last.Type == ModelFieldType.Text && next(3) == 0)
        {
            var text = JsonSerializer.Deserialize<string>(last.Draw(next))!;
            return query with { StartsWith = text[..next(text.Length + 1)] };
        }
        return query with { Lower = DrawBound(), Upper = DrawBound() };

        ModelBound? DrawBound() => next(3) == 0 ? new(last.Draw(next), next(2) == 0) : null;
    }

    /// <summary>Draws a query for one or both records of the pair, and gives the number of its results.</summary>
    public static (ModelQuery Query, int Count) DrawForPair(Func<int, int> next) => next(2) == 0
        ? (new(ModelIndex.Names.Name, $"\"{ModelDocuments.FirstOfPair}\""), 1)
        : (new(ModelIndex.Names.Name) { StartsWith = ModelDocuments.PairPrefix }, 2);

    /// <summary>Returns the matching records in the order of the index, each once.</summary>
    public List<Record> Select(IEnumerable<Record> records)
    {
        var matches = records
            .SelectMany(record => ModelIndex.Find(Index).EntriesOf(record).Where(Matches),
                (record, entry) => (Record: record, Entry: entry))
            .OrderBy(match => match.Entry, ModelIndex.EntryOrder)
            .ThenBy(match => match.Record.Key, StringComparer.Ordinal).Select(match => match.Record);
        return [.. (IsDescending ? matches.Reverse() : matches).Distinct()];
    }

    /// <summary>Compares a result with the records of the same state. Returns null if they agree.</summary>
    public string? FindDifference(IReadOnlyList<Record> result, IReadOnlyDictionary<string, string> records)
    {
        if (ModelIndex.Find(Index).FindDuplicate(records) is { } duplicate) return duplicate;
        var expected = Select(records);
        // A record with several matching elements may appear at any one of them.
        var isOrdered = !Fields.Skip(Equal.Length).Any(field => field.IsArray);
        return (isOrdered ? result.SequenceEqual(expected) : ByKey(result).SequenceEqual(ByKey(expected))) ? null
            : $"{this} returned {{{string.Join(", ", result)}}} instead of {{{string.Join(", ", expected)}}}";

        static IEnumerable<Record> ByKey(IEnumerable<Record> all) =>
            all.OrderBy(record => record.Key, StringComparer.Ordinal);
    }

    /// <summary>
    /// Checks a page that was read between two reads of all records. The page's state contains every record that is the
    /// same in both reads, and the page itself shows some of the others.
    /// </summary>
    public string? FindDifference(IReadOnlyList<Record> page, IReadOnlyDictionary<string, string> before,
        IReadOnlyDictionary<string, string> after) => FindDifference(page,
        before.Intersect(after).Concat(page).DistinctBy(record => record.Key).ToDictionary());

    public override string ToString() => JsonSerializer.Serialize(this);

    private bool Matches(IComparable[] entry)
    {
        var (fields, next) = (Fields, Equal.Length);
        return Enumerable.Range(0, next).All(i => Compare(i, Equal[i]) == 0)
            && (Lower is null || Compare(next, Lower.Json) >= (Lower.IsExclusive ? 1 : 0))
            && (Upper is null || Compare(next, Upper.Json) <= (Upper.IsExclusive ? -1 : 0))
            && (StartsWith is null || ((string)entry[next]).StartsWith(
                (string)fields[next].Parse(JsonSerializer.Serialize(StartsWith)), StringComparison.Ordinal));

        int Compare(int field, string json) => ModelField.Compare(entry[field], fields[field].Parse(json));
    }
}
