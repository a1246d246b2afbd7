using System.CommandLine;
using System.CommandLine.Parsing;

namespace KvStore.Cli;

/// <summary>Names the right command when a command line looks as if it was meant for another one.</summary>
internal static class UsageHints
{
    /// <summary>Returns null if there is no hint. A hint never changes what the command does.</summary>
    public static string? For(ParseResult parsed, string program)
    {
        if (parsed.CommandResult.Parent is not CommandResult { Command: RootCommand root }) return null;
        var command = parsed.CommandResult.Command;
        if (command.Name == "get" && ReadsSeveralKeys(parsed, root.Subcommands.Single(each => each.Name == "scan")))
            return $"get reads one key. To read several, use {program} scan with --prefix, or with --start and --end";
        // A script that passes its command after -- has chosen its lock name deliberately.
        if (command.Name is not ("lock" or "elect") || parsed.Tokens.Any(token => token.Type == TokenType.DoubleDash)
            || parsed.GetResult(command.Arguments[0])?.Tokens is not [{ Value: var name }])
            return null;
        var describe = command.Name == "lock" ? "lock describe" : "elect leader";
        var remedy = name switch
        {
            "list" or "ls" => $"To list locks and elections, use {program} locks",
            "status" or "show" or "info" or "get" => $"To see the holder, use {program} {describe} NAME",
            "acquire" or "campaign" => "Omit this word, and give the name first",
            "release" or "unlock" or "resign" or "delete" =>
                $"To release it, stop its holder, or use {program} lease revoke with the holder from {program} locks",
            "help" => $"For help, use {program} {command.Name} --help",
            _ => null,
        };
        return remedy is null ? null
            : $"'{name}' is not a subcommand, so it is taken as the name of the "
                + $"{(command.Name == "lock" ? "lock" : "election")}. {remedy}";
    }

    private static bool ReadsSeveralKeys(ParseResult parsed, Command scan)
    {
        var unknown = parsed.Tokens.TakeWhile(token => token.Type != TokenType.DoubleDash)
            .Where(token => token.Type == TokenType.Argument && token.Value.StartsWith("--", StringComparison.Ordinal))
            .Select(token => token.Value.Split('=')[0]).ToList();
        return unknown.Count == 0 ? parsed.UnmatchedTokens.Any(word => !word.StartsWith('-'))
            : unknown.Exists(name => name == "--from-key" || scan.Options.Any(option => option.Name == name));
    }
}
