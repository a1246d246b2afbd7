using System.CommandLine;

namespace KvStore.Cli.Commands;

/// <summary>
/// What all commands share when they are built: how their work is run and where their options come from.
/// </summary>
internal sealed class CommandBuilder(GlobalOptions globals, CliConsole console)
{
    public CliConsole Console => console;

    public static Command New(string name, string does, string example)
    {
        var command = new Command(name, does);
        Examples.Remember(command, example);
        return command;
    }

    /// <summary>The words of a command that `lock` and `elect` run.</summary>
    public static Argument<string[]> HeldCommand(string meanwhile) =>
        new BytesArgument<string[]>("COMMAND")
        {
            Description = $"The command to run while {meanwhile}, given after --. It receives $KVCTL_LOCK and "
                + "$KVCTL_FENCING_TOKEN",
            Arity = ArgumentArity.ZeroOrMore,
        };

    /// <summary>
    /// As <see cref="Runs"/>, for one that goes on until it is interrupted, or until nobody reads what it prints.
    /// </summary>
    public Command RunsOn(Command command, Func<ParseResult, CommandContext, CancellationToken, Task<ExitCode>> run) =>
        Runs(command, async (parsed, context, token) =>
    {
        using var reader = context.Console.WatchReader(token);
        return await run(parsed, context, reader.Token).ConfigureAwait(false);
    });

    /// <summary>Gives a command its work; <paramref name="run"/> reads the parsed options and does it.</summary>
    public Command Runs(Command command, Func<ParseResult, CommandContext, CancellationToken, Task<ExitCode>> run)
    {
        command.SetAction(
            (parsed, cancellationToken) =>
                Kvctl.GuardAsync(console, () => run(parsed, globals.Read(parsed, console), cancellationToken)));
        return command;
    }
}
