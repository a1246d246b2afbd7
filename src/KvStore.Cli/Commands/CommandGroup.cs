using System.CommandLine;
using System.Runtime.CompilerServices;
using System.Text.RegularExpressions;

namespace KvStore.Cli.Commands;

/// <summary>The top-level commands for one task, which <c>kvctl --help</c> lists under one heading.</summary>
internal sealed partial class CommandGroup(RootCommand root, string heading)
{
    private static readonly ConditionalWeakTable<Command, CommandGroup> Groups = [];

    private string Heading => heading;

    public void Add(Command command)
    {
        root.Add(command);
        Groups.Add(command, this);
    }

    /// <summary>Lists the commands by group, each with its summary.</summary>
    /// <exception cref="InvalidOperationException">A command has no group.</exception>
    public static string Help(RootCommand root)
    {
        var width = root.Subcommands.Max(command => command.Name.Length);
        return string.Concat(root.Subcommands.GroupBy(HeadingOf).Select(group => $"{group.Key}:\n"
            + string.Concat(group.Select(command => $"  {command.Name.PadRight(width)}  {Summary(command)}\n"))
            + "\n"));
    }

    /// <summary>Returns the first sentence of a command's description.</summary>
    private static string Summary(Command command) => FirstSentence().Match(command.Description ?? "").Value;

    private static string HeadingOf(Command command) => Groups.TryGetValue(command, out var found) ? found.Heading
        : throw new InvalidOperationException(
            $"The command '{command.Name}' has no group. In Kvctl.Build, add it with group.Add instead of root.Add.");

    [GeneratedRegex(@"^.*?\.(?=\s|$)")]
    private static partial Regex FirstSentence();
}
