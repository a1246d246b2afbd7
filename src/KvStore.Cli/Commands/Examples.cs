using System.CommandLine;
using System.CommandLine.Help;
using System.CommandLine.Invocation;
using System.Globalization;
using System.Runtime.CompilerServices;

namespace KvStore.Cli.Commands;

/// <summary>Stores a working example for each command, which is shown at the end of its help.</summary>
internal static class Examples
{
    private static readonly ConditionalWeakTable<Command, string> ByCommand = [];

    public static void Remember(Command command, string example) => ByCommand.Add(command, example);

    public static string? Of(Command command) => ByCommand.TryGetValue(command, out var example) ? example : null;

    public static bool IsHelp(ParseResult parsed) => parsed.Action is HelpWithExample;

    /// <summary>
    /// Appends the example to the help of every command, and the exit codes to the help of the root command.
    /// </summary>
    public static void ShowInHelp(RootCommand root)
    {
        foreach (var option in root.Options)
            if (option is HelpOption { Action: HelpAction help }) option.Action = new HelpWithExample(help);
    }

    private sealed class HelpWithExample(HelpAction help) : SynchronousCommandLineAction
    {
        public override int Invoke(ParseResult parseResult)
        {
            var (invocation, command) = (parseResult.InvocationConfiguration, parseResult.CommandResult.Command);
            var output = invocation.Output;
            using var standard = new StringWriter(CultureInfo.InvariantCulture);
            invocation.Output = standard;
            var result = help.Invoke(parseResult);
            invocation.Output = output;
            output.Write(command is RootCommand root ? WithGroups(standard.ToString(), root) : standard.ToString());
            if (Of(command) is { } example) output.WriteLine($"Example:\n  {example}\n");
            if (command is RootCommand) output.WriteLine(ExitCodes.Help);
            return result;
        }

        /// <summary>Replaces the parser's list of commands with the groups, which precede the options.</summary>
        private static string WithGroups(string help, RootCommand root)
        {
            var options = help.IndexOf("Options:", StringComparison.Ordinal);
            var commands = help.IndexOf("Commands:", options, StringComparison.Ordinal);
            return help[..options] + CommandGroup.Help(root) + help[options..commands];
        }
    }
}
