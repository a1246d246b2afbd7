using System.CommandLine;
using KvStore.Shared.Text;

namespace KvStore.Cli;

/// <summary>A word that is not a command, at a position where the command line needs one.</summary>
/// <param name="Index">The position of the word among the arguments.</param>
/// <param name="Parent">The command whose subcommand was expected.</param>
internal sealed record UnknownCommand(string Word, int Index, Command Parent)
{
    /// <summary>The top-level commands for the words that users know from etcdctl and redis-cli.</summary>
    private static readonly (string[] Words, string Command)[] Equivalents =
    [
        (["set", "write"], "put"), (["read", "exists"], "get"), (["delete", "remove", "rm"], "del"),
        (["list", "ls", "keys"], "scan"), (["increment", "incrby", "decr"], "incr"), (["expire", "persist"], "ttl"),
        (["transaction"], "txn"), (["compaction"], "compact"), (["member", "members", "nodes"], "node list"),
        (["status", "health", "endpoint", "ping", "info"], "cluster status"), (["snapshot"], "backup create"),
        (["diagnose", "problems"], "doctor"),
        (["auth"], "user init"), (["move-leader"], "transfer"), (["repl", "interactive"], "shell"),
    ];

    /// <summary>Sets of subcommand names that mean the same, with the preferred suggestion first.</summary>
    private static readonly string[][] Synonyms =
    [
        ["list", "ls", "status", "show"], ["show", "status", "list", "ttl", "describe", "get", "info", "timetolive"],
        ["delete", "remove", "drop", "revoke", "del", "rm"], ["add", "create", "grant", "new"], ["up", "start"],
        ["down", "stop"], ["requeue", "retry"], ["password", "passwd"],
    ];

    public static UnknownCommand? In(ParseResult parsed, string[] args, Func<string[], ParseResult> parse)
    {
        if (parsed.UnmatchedTokens is not [var word, ..] || word.StartsWith('-')) return null;
        // The same text may also occur earlier, as the value of an option.
        for (var index = Array.IndexOf(args, word); index >= 0; index = Array.IndexOf(args, word, index + 1))
        {
            if (parse(args[..(index + 1)]) is { UnmatchedTokens.Count: > 0, CommandResult.Command: var parent })
                return parent.Action is null ? new UnknownCommand(word, index, parent) : null;
        }
        return null;
    }

    /// <summary>Returns the arguments that <c>help</c> or <c>version</c> stands for, or null for other words.</summary>
    public string[]? Translate(string[] args) => Word switch
    {
        "help" => [.. args[..Index], .. args[(Index + 1)..], "--help"],
        "version" when Parent is RootCommand => ["--version"],
        _ => null,
    };

    public string Message(string program) => $"unknown command '{Word}'"
        + (Suggestion() is { } name ? $", did you mean {Kvctl.PathOf(Parent, program)} {name}?" : "");

    private string? Suggestion()
    {
        var names = Parent.Subcommands.Select(command => command.Name).ToList();
        var known = Parent is RootCommand
            ? Equivalents.Where(each => each.Words.Contains(Word)).Select(each => each.Command)
            : Synonyms.Where(set => set.Contains(Word)).SelectMany(set => set).Where(names.Contains);
        var nested = from child in Parent.Subcommands
                     where child.Subcommands.Any(inner => inner.Name == Word)
                     select $"{child.Name} {Word}";
        var similar = from name in names
                      let distance = EditDistance.Between(Word.ToLowerInvariant(), name)
                      where distance <= Math.Min(2, Word.Length / 2)
                      orderby distance
                      select name;
        return known.Concat(nested).Concat(similar).FirstOrDefault();
    }
}
