using System.CommandLine;
using System.CommandLine.Help;
using System.CommandLine.Parsing;
using System.Globalization;
using System.Numerics;

namespace KvStore.Tools;

/// <summary>A command whose options check their ranges, and which reports invalid input in one line.</summary>
internal sealed class ToolCommand(string commandName, string? description = null) : Command(commandName, description)
{
    /// <summary>Whether an option may be repeated, in which case its last value applies.</summary>
    public bool AllowsRepeats { get; init; }

    public Option<bool> Flag(string name, string? help = null)
    {
        var option = new Option<bool>(name) { Description = help, Arity = ArgumentArity.Zero };
        Add(option);
        return option;
    }

    public Option<string?> Text(string name, string? help = null) =>
        Value<string?>(name, help, null, "", text => (true, text));

    public Option<T> Choice<T>(string name, T fallback, T[] allowed, string? help = null) =>
        Value(name, help, fallback, string.Join(" or ", allowed).ToLowerInvariant(), text =>
            allowed.Where(value => text.Equals($"{value}", StringComparison.OrdinalIgnoreCase))
                .Select(value => (true, value)).FirstOrDefault());

    public Option<T> Number<T>(string name, T fallback, T min, T max, string? help = null)
        where T : struct, INumber<T> =>
        Value(name, help, fallback, Describe(min, max), text => ParseNumber(text, min, max));

    public Option<T?> OptionalNumber<T>(string name, T min, T max, string? help = null) where T : struct, INumber<T> =>
        Value<T?>(name, help, null, Describe(min, max), text => ParseNumber(text, min, max));

    /// <summary>Adds a duration such as 500ms, 60s, 5m or 2h. A number without a unit means seconds.</summary>
    public Option<TimeSpan> Duration(string name, TimeSpan fallback, TimeSpan min, TimeSpan max)
    {
        (string Unit, double Seconds)[] units = [("ms", 0.001), ("s", 1), ("m", 60), ("h", 3600), ("", 1)];
        var expected = $"a time such as 500ms, 60s, 5m or 2h, from {min.TotalSeconds:0.###} s to "
            + (max.TotalHours >= 1 ? $"{max.TotalHours:0.#} h" : $"{max.TotalSeconds:0.###} s");
        return Value(name, null, fallback, expected, text =>
        {
            var (unit, seconds) = units.First(each => text.EndsWith(each.Unit, StringComparison.Ordinal));
            return ParseNumber(text[..^unit.Length], min.TotalSeconds / seconds, max.TotalSeconds / seconds)
                is (true, var count) ? (true, TimeSpan.FromSeconds(count * seconds)) : default;
        });
    }

    /// <exception cref="UsageException">An option is unknown, is repeated, or has no valid value.</exception>
    public ParseResult ParseOrThrow(IReadOnlyList<string> words)
    {
        var parsed = Parse(words, new ParserConfiguration { ResponseFileTokenReplacer = null });
        if (parsed.UnmatchedTokens is [var word, ..])
            throw new UsageException(word is not ['-', '-', ..] ? $"'{word}': expected an option that begins with --"
                : $"{word}: unknown option; expected one of {string.Join(", ", Options.Select(each => each.Name))}");
        foreach (var given in parsed.CommandResult.Children.OfType<OptionResult>())
        {
            if (given.IdentifierTokenCount > 1 && !AllowsRepeats)
                throw new UsageException($"{given.Option.Name}: given twice");
            if (given.Option.Arity.MaximumNumberOfValues > 0 && given.Tokens.Count < given.IdentifierTokenCount)
                throw new UsageException($"{given.Option.Name}: expected a value after it");
        }
        return parsed.Errors is [var error, ..] ? throw new UsageException(error.Message) : parsed;
    }

    public void WriteHelp(TextWriter output)
    {
        var described = new Command(Name, Description) { new HelpOption("--help") };
        foreach (var option in Options) described.Add(option);
        described.Parse("--help").Invoke(new InvocationConfiguration { Output = output });
    }

    private Option<T> Value<T>(string name, string? help, T fallback, string expected,
        Func<string, (bool IsValid, T Value)> parse)
    {
        // ParseOrThrow checks the number of values. With a minimum, an option would take the next option as its value.
        var option = new Option<T>(name) { Description = help, Arity = ArgumentArity.ZeroOrMore, HelpName = "value" };
        if (fallback is not null) option.DefaultValueFactory = _ => fallback;
        option.CustomParser = result =>
        {
            if (result.Tokens is not [.., var token]) return fallback;
            if (parse(token.Value) is (true, var value)) return value;
            result.AddError($"{name} {token.Value}: expected {expected}");
            return fallback;
        };
        Add(option);
        return option;
    }

    private static string Describe<T>(T min, T max) => $"a {(min is double ? "" : "whole ")}number from {min} to {max}";

    private static (bool, T) ParseNumber<T>(string text, T min, T max) where T : struct, INumber<T> =>
        (T.TryParse(text, min is double ? NumberStyles.AllowDecimalPoint : NumberStyles.None,
            CultureInfo.InvariantCulture, out var value) && value >= min && value <= max, value);
}
