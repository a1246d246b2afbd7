using System.CommandLine;
using System.CommandLine.Parsing;

namespace KvStore.Cli;

/// <summary>Finds path arguments that are empty, which usually means that a script's variable is not set.</summary>
internal static class EmptyPathCheck
{
    /// <summary>
    /// Returns an error message for each empty path. Global options are not checked, because an empty <c>--ca</c> or
    /// <c>--profile</c> counts as not given.
    /// </summary>
    public static IEnumerable<string> In(ParseResult parsed)
    {
        for (SymbolResult? at = parsed.CommandResult; at is CommandResult command; at = at.Parent)
        {
            foreach (var child in command.Children.Where(child => child.Tokens.Any(token => token.Value.Length == 0)))
            {
                if (child is ArgumentResult { Argument: var argument } && IsPath(argument.Name))
                    yield return $"{argument.Name} is empty; expected a path";
                if (child is OptionResult { Option: var option } && IsPath(option.HelpName)
                    && !parsed.RootCommandResult.Command.Options.Contains(option))
                    yield return $"{option.Name} is empty; expected a path";
            }
        }
    }

    public static bool IsPath(string? placeholder) => placeholder is "FILE" or "PATH" or "DIR";
}
