using System.CommandLine;
using KvStore.Cli.Interactive;

namespace KvStore.Cli.Commands;

/// <summary>Creates commands and connects their handlers to the global options and the shared error handling.</summary>
internal sealed class CommandBuilder(GlobalOptions globals, CliConsole console, SharedConnections? connections)
{
    public CliConsole Console => console;

    public static Command New(string name, string does, string example)
    {
        var command = new Command(name, does);
        Examples.Remember(command, example);
        return command;
    }

    /// <summary>Creates the argument for the child command that `lock` and `elect` run.</summary>
    public static Argument<string[]> HeldCommand(string meanwhile) =>
        new BytesArgument<string[]>("COMMAND")
        {
            Description = $"The command to run while {meanwhile}, given after --. It receives $KVCTL_LOCK and "
                + "$KVCTL_FENCING_TOKEN",
            Arity = ArgumentArity.ZeroOrMore,
        };

    /// <summary>
    /// Like <see cref="Runs"/>, but for a command that runs until it is interrupted or its output is closed.
    /// </summary>
    public Command RunsUntilInterrupted(Command command, Func<ParseResult, CommandContext, CancellationToken,
        Task<ExitCode>> run) =>
        Runs(command, async (parsed, context, token) =>
    {
        using var reader = context.Console.WatchReader(token);
        return await run(parsed, context, reader.Token);
    });

    /// <summary>Sets the handler of a command. <paramref name="run"/> receives the parsed options.</summary>
    public Command Runs(Command command, Func<ParseResult, CommandContext, CancellationToken, Task<ExitCode>> run)
    {
        command.SetAction(
            (parsed, cancellationToken) => Kvctl.GuardAsync(console,
                () => run(parsed, globals.Read(parsed, console, connections), cancellationToken)));
        return command;
    }
}
