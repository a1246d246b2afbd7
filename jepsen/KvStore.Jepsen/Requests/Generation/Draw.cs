using System.Globalization;
using System.Text;

namespace KvStore.Jepsen.Requests.Generation;

/// <summary>Makes the random choices of one request. Half of all requests have only ordinary values.</summary>
/// <param name="family">The service or the group of routes, whose earlier calls are the likeliest to fit.</param>
/// <param name="reservedPorts">The only ports that a request may name.</param>
/// <param name="earlier">The fields of the calls that this one continues.</param>
internal sealed class Draw(Random random, Harvest harvest, string family, IReadOnlyList<int> reservedPorts,
    Fields earlier)
{
    private const int DepthMax = 7, SmallMessageFields = 4;
    private readonly double _extremeShare = random.Pick([0, 0, 0, 0.05, 0.15, 0.4]);
    private readonly double _optionalShare = random.Pick([0, 0, 0, 0.05, 0.15, 0.4]);
    private readonly double _extraFieldShare = random.Pick([0, 0.1, 0.3, 0.9]);
    private readonly Fields _recalled = new(earlier);
    private int _valuesLeft = 3000, _bytesLeft = 5 << 20;

    public Random Random => random;

    /// <summary>The first value that each term has received.</summary>
    public Fields Used { get; } = [];

    public bool OneIn(int cases) => random.Next(cases) == 0;

    public bool IsExtreme() => random.NextDouble() < _extremeShare;

    public bool IncludesOptional() => random.NextDouble() < _optionalShare;

    /// <summary>Whether to corrupt the encoded request, which is never done to one that names a location.</summary>
    public bool Corrupts() => IsExtreme() && !Used.Keys.Any(Vocabulary.IsLocation);

    /// <summary>Chooses the fields that a message has, and recalls an earlier call that provides one of them.</summary>
    public List<T> Choose<T>(string message, IReadOnlyList<T> fields, Func<T, string> termOf, Func<T, bool> isRequired,
        int depth)
    {
        if (fields.Count == 0 || depth > DepthMax || _valuesLeft <= 0) return [];
        var extra = Vocabulary.IsChoice(message) || random.NextDouble() < _extraFieldShare
            ? random.Next(fields.Count) : -1;
        List<T> chosen = [.. fields.Where((field, i) => termOf(field) switch
        {
            var term when isRequired(field) || Vocabulary.IsUsual(message, term, depth) => !IsExtreme() || OneIn(2),
            var term when Vocabulary.IsContinuation(term) =>
                _recalled.ContainsKey(term) ? OneIn(2) : IncludesOptional(),
            _ => i == extra || IncludesOptional() || (fields.Count <= SmallMessageFields && OneIn(2)),
        })];
        var missing = chosen.Select(termOf).Where(term => !Vocabulary.HasPool(term) && !_recalled.ContainsKey(term));
        var calls = missing.Select(term => harvest.Find(family, term, random)).OfType<Fields>().ToList();
        var call = calls.Count > 0 ? random.Pick(calls)
            : depth == 0 && OneIn(2) ? harvest.Find(family, "", random) : null;
        foreach (var (term, value) in call ?? []) _recalled.TryAdd(term, value);
        return chosen;
    }

    /// <summary>Yields once for each element of a list.</summary>
    public IEnumerable<int> Elements() =>
        Enumerable.Range(0, IsExtreme() ? Extremes.Count(random) : random.Pick([1, 1, 1, 2, 3]))
            .TakeWhile(_ => _valuesLeft-- > 0);

    public byte[] Bytes(string term)
    {
        var value = Vocabulary.IsLocation(term) ? Location(term) : Ordinary(term);
        if (!Vocabulary.IsLocation(term) && _bytesLeft > 0 && IsExtreme())
            value = Int128.TryParse(value, CultureInfo.InvariantCulture, out var number) && !OneIn(3)
                ? TextOf(Extremes.Number(number, random)) : Extremes.Bytes(value, random);
        _bytesLeft -= value.Length;
        Used.TryAdd(term, value);
        return value;
    }

    public string Text(string term) => Encoding.UTF8.GetString(Bytes(term));

    public Int128 Number(string term)
    {
        if (!Int128.TryParse(Ordinary(term), CultureInfo.InvariantCulture, out var number)) number = random.Next(4);
        if (IsExtreme()) number = Extremes.Number(number, random);
        Used.TryAdd(term, TextOf(number));
        return number;
    }

    private static byte[] TextOf(Int128 number) =>
        Encoding.UTF8.GetBytes(number.ToString(CultureInfo.InvariantCulture));

    private byte[] Location(string term) => term == "content"
        ? harvest.Find(family, term, random)?.GetValueOrDefault(term) ?? []
        : Encoding.UTF8.GetBytes(Vocabulary.PickLocation(term, reservedPorts, !IsExtreme(), random));

    // A recalled value is used once, so that the keys of a transaction differ.
    private byte[] Ordinary(string term)
    {
        _valuesLeft--;
        if (_recalled.Remove(term, out var recalled) && !OneIn(10)) return recalled;
        var harvests = Vocabulary.HasPool(term) ? term == "key" && OneIn(8) : !OneIn(4);
        return (harvests ? harvest.Find(family, term, random)?.GetValueOrDefault(term) : null)
            ?? Vocabulary.Pick(term, random);
    }
}
