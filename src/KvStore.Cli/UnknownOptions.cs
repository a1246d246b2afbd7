using System.CommandLine;
using System.CommandLine.Parsing;
using KvStore.Shared.Text;

namespace KvStore.Cli;

/// <summary>
/// Detects misspelled options, which the parser would treat as data. Data that begins with -- must follow a bare --.
/// </summary>
internal static class UnknownOptions
{
    /// <summary>Returns an error message for each unknown option.</summary>
    public static IEnumerable<string> In(ParseResult parsed)
    {
        var options = parsed.Tokens.TakeWhile(token => token.Type != TokenType.DoubleDash)
            .Where(token => token.Type == TokenType.Argument && token.Value.StartsWith("--", StringComparison.Ordinal))
            .ToHashSet(ReferenceEqualityComparer.Instance);
        // The parser leaves a token unmatched if the command accepts no more arguments.
        foreach (var word in options.Cast<Token>().Where(word => parsed.UnmatchedTokens.Contains(word.Value)))
            yield return Say(word.Value, parsed.CommandResult);
        foreach (var argument in parsed.CommandResult.Children.OfType<ArgumentResult>())
        {
            // Check only the first word of a child command, because the remaining words may be that command's own
            // options.
            var takesTheRest =
                argument.Argument.Arity.MaximumNumberOfValues >= ArgumentArity.ZeroOrMore.MaximumNumberOfValues;
            var words = takesTheRest ? argument.Tokens.Take(1) : argument.Tokens;
            foreach (var word in words.Where(options.Contains)) yield return Say(word.Value, parsed.CommandResult);
        }
    }

    private static string Say(string given, CommandResult command)
    {
        var name = given.Split('=')[0];
        return $"unknown option {name}{(Nearest(name, command) is { } nearest ? $", did you mean {nearest}?" : "")}";
    }

    private static string? Nearest(string name, CommandResult command)
    {
        var known = new List<string>();
        for (SymbolResult? at = command; at is CommandResult of; at = at.Parent)
            known.AddRange(
                of.Command.Options.Where(option => option.Recursive || of == command).Select(option => option.Name));
        return known.Select(
            option => (option,
                distance: option.StartsWith(name, StringComparison.Ordinal) ? 1 : EditDistance.Between(name, option)))
            .Where(one => one.distance <= Math.Max(2, name.Length / 4))
            .OrderBy(one => one.distance).Select(one => one.option).FirstOrDefault();
    }
}
