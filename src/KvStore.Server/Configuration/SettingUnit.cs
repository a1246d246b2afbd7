using System.Globalization;

namespace KvStore.Server.Configuration;

/// <summary>
/// The unit in a setting's name. It parses and formats values with a suffix, such as <c>100ms</c>, <c>2 s</c> or
/// <c>1.5GiB</c>. A number without a suffix uses the unit in the name. All size suffixes are powers of 1024, so
/// <c>64M</c>, <c>64MB</c> and <c>64MiB</c> are equal.
/// </summary>
internal sealed class SettingUnit
{
    private static readonly (string Suffix, decimal Factor)[] Times = [("ms", 1), ("s", 1000), ("min", 60_000),
        ("m", 60_000), ("h", 3_600_000), ("d", 86_400_000)];
    private static readonly (string Suffix, decimal Factor)[] Sizes = [("", 1), ("k", 1L << 10), ("m", 1L << 20),
        ("g", 1L << 30), ("t", 1L << 40)];
    private static readonly SettingUnit[] All =
    [
        new("Milliseconds", "ms", "100ms or 2s", Times, 1),
        new("Seconds", "s", "90s or 10m", Times, 1000),
        new("Mebibytes", "MiB", "64MiB or 1GiB", Sizes, 1L << 20),
        new("Bytes", "B", "64KiB or 1MiB", Sizes, 1),
    ];

    private readonly string _inName;
    private readonly (string Suffix, decimal Factor)[] _suffixes;
    private readonly decimal _factor;

    private SettingUnit(string inName, string symbol, string examples, (string Suffix, decimal Factor)[] suffixes,
        decimal factor) =>
        (_inName, Symbol, Examples, _suffixes, _factor) = (inName, symbol, examples, suffixes, factor);

    public string Symbol { get; }

    public string Examples { get; }

    /// <summary>The unit's name in lower case, such as "milliseconds".</summary>
    public string Name => _inName.ToLowerInvariant();

    public bool IsTime => _suffixes == Times;

    /// <summary>Returns null if the setting's name contains no unit.</summary>
    public static SettingUnit? Of(string setting) =>
        All.FirstOrDefault(unit => setting.Contains(unit._inName, StringComparison.Ordinal));

    /// <summary>
    /// Converts the text to this unit. Returns false if it is invalid or not a whole number of the unit.
    /// </summary>
    public bool TryParse(string text, out long value)
    {
        value = 0;
        var digits = text.AsSpan().Trim();
        var end = digits.LastIndexOfAnyInRange('0', '9') + 1;
        var suffix = digits[end..].Trim().ToString();
        if (!decimal.TryParse(digits[..end], NumberStyles.AllowDecimalPoint | NumberStyles.AllowLeadingSign,
            CultureInfo.InvariantCulture, out var number))
            return false;
        if ((suffix.Length == 0 ? _factor : FactorOf(suffix)) is not { } factor) return false;
        // No setting allows such a large value, and the multiplication below must not overflow.
        if (Math.Abs(number) > int.MaxValue) return false;
        var units = number * factor / _factor;
        if (units != decimal.Truncate(units) || Math.Abs(units) > long.MaxValue) return false;
        value = (long)units;
        return true;
    }

    /// <summary>Formats the value in the largest unit that gives a whole number, such as "1GiB" for 1024 MiB.</summary>
    public string Format(long value)
    {
        if (value == 0) return "0";
        var amount = value * _factor;
        var (suffix, factor) =
            _suffixes.Where(unit => unit.Suffix != "min" && amount % unit.Factor == 0).MaxBy(unit => unit.Factor);
        var number = (amount / factor).ToString("0", CultureInfo.InvariantCulture);
        if (IsTime) return number + suffix;
        return number + (suffix.Length == 0 ? "B" : $"{char.ToUpperInvariant(suffix[0])}iB");
    }

    private decimal? FactorOf(string suffix)
    {
        if (!IsTime)
        {
            suffix = suffix.ToLowerInvariant();
            if (suffix.EndsWith('b')) suffix = suffix[..^1];
            if (suffix.Length == 2 && suffix[1] == 'i') suffix = suffix[..1];
        }

        foreach (var (known, factor) in _suffixes)
            if (known == suffix) return factor;
        return null;
    }
}
