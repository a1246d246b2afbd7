using System.CommandLine;
using System.CommandLine.Parsing;
using System.Globalization;
using System.Numerics;

namespace KvStore.Shared.CommandLine;

/// <summary>
/// The options of one command of a tool. Every member reports invalid input as a <see cref="UsageException"/>.
/// </summary>
internal sealed class Arguments
{
    private static readonly ParserConfiguration Parser = new() { ResponseFileTokenReplacer = null };

    private readonly Dictionary<string, string> _values = new(StringComparer.Ordinal);
    private readonly HashSet<string> _unread = new(StringComparer.Ordinal);

    public Arguments(IReadOnlyList<string> words, params string[] names) : this(words, names, [])
    {
    }

    /// <param name="names">The options that take a value. If it is null, any option is accepted until
    /// <see cref="RejectUnread"/> is called, and the last value of a repeated option applies.</param>
    /// <param name="switches">The options that take no value.</param>
    public Arguments(IReadOnlyList<string> words, string[]? names, string[] switches)
    {
        var command = new Command("options");
        foreach (var name in names ?? words.Where(IsOption).Select(word => word[2..]).Except(switches))
            command.Add(new Option<string[]>($"--{name}") { Arity = ArgumentArity.ZeroOrMore });
        foreach (var name in switches) command.Add(new Option<bool>($"--{name}") { Arity = ArgumentArity.Zero });
        var parsed = command.Parse(words, Parser);
        if (parsed.UnmatchedTokens is [var unmatched, ..])
            throw new UsageException(!IsOption(unmatched) ? $"'{unmatched}': expected an option that begins with --"
                : $"{unmatched}: unknown option; expected one of "
                    + string.Join(", ", command.Options.Select(option => option.Name)));
        foreach (var given in parsed.CommandResult.Children.OfType<OptionResult>().Where(result => !result.Implicit))
        {
            var name = given.Option.Name[2..];
            if (names is not null && given.IdentifierTokenCount > 1) throw new UsageException($"--{name}: given twice");
            if (switches.Contains(name)) _values[name] = "";
            else if (given.Tokens.Count < given.IdentifierTokenCount)
                throw new UsageException($"--{name}: expected a value after it");
            else
            {
                _values[name] = given.Tokens[^1].Value;
                _unread.Add(name);
            }
        }
    }

    public bool Has(string name) => _values.ContainsKey(name);

    public string? Text(string name)
    {
        _unread.Remove(name);
        return _values.GetValueOrDefault(name);
    }

    public ulong? Number(string name, ulong min, ulong max) => InRange(name, min, max, NumberStyles.None);

    public int Integer(string name, int fallback, int min, int max) =>
        InRange(name, min, max, NumberStyles.None) ?? fallback;

    public double Real(string name, double fallback, double min, double max) =>
        InRange(name, min, max, NumberStyles.AllowDecimalPoint) ?? fallback;

    public int OneOf(string name, int fallback, params int[] allowed)
    {
        if (Text(name) is not { } text) return fallback;
        return int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var value)
            && allowed.Contains(value)
            ? value
            : throw new UsageException($"--{name} {text}: expected {string.Join(" or ", allowed)}");
    }

    /// <summary>Parses a duration such as 500ms, 60s, 5m or 2h. A number without a unit means seconds.</summary>
    public TimeSpan Duration(string name, TimeSpan fallback, TimeSpan min, TimeSpan max)
    {
        if (Text(name) is not { } text) return fallback;
        (string Unit, double Seconds)[] units = [("ms", 0.001), ("s", 1), ("m", 60), ("h", 3600)];
        var (unit, seconds) = units.FirstOrDefault(u => text.EndsWith(u.Unit, StringComparison.Ordinal), ("", 1));
        return double.TryParse(text.AsSpan(0, text.Length - unit.Length), NumberStyles.AllowDecimalPoint,
            CultureInfo.InvariantCulture, out var value) && value * seconds >= min.TotalSeconds
            && value * seconds <= max.TotalSeconds
            ? TimeSpan.FromSeconds(value * seconds)
            : throw new UsageException(
                $"--{name} {text}: expected a time such as 500ms, 60s, 5m or 2h, from {min.TotalSeconds:0.###} s to "
                + (max.TotalHours >= 1 ? $"{max.TotalHours:0.#} h" : $"{max.TotalSeconds:0.###} s"));
    }

    /// <summary>Returns the listed values in the enum's order, or all values if the option is missing.</summary>
    public T[] Subset<T>(string name) where T : struct, Enum
    {
        var values = Text(name)?.Split([' ', ','], StringSplitOptions.RemoveEmptyEntries)
            .Select(value => Named<T>(name, value)).Distinct().Order().ToArray() ?? Enum.GetValues<T>();
        return values.Length > 0 ? values : throw new UsageException($"--{name}: expected at least one value");
    }

    public static T Named<T>(string name, string value) where T : struct, Enum =>
        Enum.TryParse<T>(value, ignoreCase: true, out var parsed) && !char.IsAsciiDigit(value[0])
            ? parsed : throw new UsageException(
                $"--{name} {value}: expected {string.Join(", ", Enum.GetNames<T>()).ToLowerInvariant()}");

    /// <summary>Rejects an option whose value the command has not read.</summary>
    /// <param name="help">The command that explains the options.</param>
    public void RejectUnread(string help)
    {
        if (_unread.Count > 0) throw new UsageException($"--{_unread.First()}: unknown option; see {help}");
    }

    private static bool IsOption(string word) =>
        word is ['-', '-', _, ..] && word.All(letter => char.IsAsciiLetterOrDigit(letter) || letter == '-');

    private T? InRange<T>(string name, T min, T max, NumberStyles style) where T : struct, INumber<T>
    {
        if (Text(name) is not { } text) return null;
        var kind = style == NumberStyles.None ? "whole number" : "number";
        return T.TryParse(text, style, CultureInfo.InvariantCulture, out var value) && value >= min && value <= max
            ? value : throw new UsageException($"--{name} {text}: expected a {kind} from {min} to {max}");
    }
}
