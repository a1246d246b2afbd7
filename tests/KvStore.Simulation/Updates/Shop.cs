using System.Globalization;
using KvStore.Simulation.Checks;

namespace KvStore.Simulation.Updates;

/// <summary>
/// The keys and invariants of a simulated shop. A sale lowers the stock, takes one sequence number per item from a
/// counter, and stores the sale's id in a numbered key for each item. It also updates a key that holds the highest sale
/// id, and a JSON document that holds the latest sale id.
/// </summary>
/// <param name="stockPrefix">The prefix of the stock and of the total supply.</param>
/// <param name="counterPrefix">The prefix of the sequence counter, the highest sale id and the JSON document.</param>
/// <param name="itemPrefix">The prefix of the numbered keys.</param>
internal sealed class Shop(Findings findings, string stockPrefix, string counterPrefix, string itemPrefix)
{
    private const int Digits = 20;

    private readonly Dictionary<long, Sale> _sales = [];

    public string Stock { get; } = stockPrefix + "stock";
    public string Supplied { get; } = stockPrefix + "supplied";
    public string Counter { get; } = counterPrefix + "counter";
    public string Highest { get; } = counterPrefix + "highest";
    public string Document { get; } = counterPrefix + "document";
    public string ItemPrefix => itemPrefix;

    /// <summary>Whether the keys form one colocation unit, which is never split.</summary>
    public bool IsColocated => itemPrefix.EndsWith('/');

    /// <summary>All keys except the numbered ones.</summary>
    public string[] FixedKeys => [Stock, Supplied, Counter, Highest, Document];

    public static string Text(long number) => number.ToString(CultureInfo.InvariantCulture);

    public static string DocumentOf(long sale) => $$"""{"latest":{{Text(sale)}}}""";

    public static long NumberAt(IReadOnlyDictionary<string, string> state, string key) =>
        long.Parse(state.GetValueOrDefault(key, "0"), CultureInfo.InvariantCulture);

    public string ItemKey(long number) => itemPrefix + Text(number).PadLeft(Digits, '0');

    public bool Has(string key) => FixedKeys.Contains(key) || IsItem(key);

    public Sale BeginSale(int items)
    {
        var sale = new Sale(_sales.Count + 1, items);
        _sales.Add(sale.Id, sale);
        return sale;
    }

    /// <summary>Checks a state that was read atomically or restored.</summary>
    /// <param name="source">Describes where the state came from.</param>
    /// <param name="state">All keys of the shop, in key order.</param>
    /// <param name="readAt">Every sale that was acknowledged before this time must be in the state.</param>
    public void Audit(string source, SortedDictionary<string, string> state, long readAt = 0)
    {
        var (stock, sold, supplied) = (NumberAt(state, Stock), NumberAt(state, Counter), NumberAt(state, Supplied));
        if (stock < 0 || stock + sold != supplied)
            Report($"{source} has {stock} in stock and {sold} of {supplied} sold");
        var keys = state.Keys.Where(IsItem).ToList();
        if (!keys.SequenceEqual(Enumerable.Range(1, (int)sold).Select(number => ItemKey(number))))
            Report($"{source} has the counter {sold}, but {keys.Count} numbered keys up to {keys.LastOrDefault()}");
        var ids = keys.ConvertAll(key => NumberAt(state, key));
        var numbers = ids.Index().ToLookup(item => item.Item, item => item.Index + 1L);
        foreach (var sale in _sales.Values.Where(sale => !sale.Permits([.. numbers[sale.Id]], readAt)))
            Report($"{source} has the numbers [{string.Join(", ", numbers[sale.Id])}] for {sale}");
        var (highest, document) = (NumberAt(state, Highest), state.GetValueOrDefault(Document));
        if (ids.Count > 0 && (highest != ids.Max() || document != DocumentOf(ids[^1])))
            Report($"{source} has the highest id {highest} and {document}, instead of {ids.Max()} and {ids[^1]}");
    }

    public void Report(string violation) => findings.Report("updates", $"shop {Stock}: {violation}");

    /// <summary>
    /// Whether the key is one of the numbered item keys. The prefix alone does not decide this, because some faults
    /// write other keys at the start of a range, which may lie under the prefix.
    /// </summary>
    private bool IsItem(string key) =>
        key.Length == itemPrefix.Length + Digits && key.StartsWith(itemPrefix, StringComparison.Ordinal);
}
