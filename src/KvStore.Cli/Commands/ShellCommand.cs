using System.CommandLine;
using System.Runtime.InteropServices;
using KvStore.Cli.Interactive;
using KvStore.Cli.Streams;
using KvStore.Shared.Text;

namespace KvStore.Cli.Commands;

internal static class ShellCommand
{
    public const string Name = "shell";

    private const string Prompt = "kvctl> ";

    private const string Does = $"""
        Runs kvctl commands over one connection, with history and completion.
        The global options of the shell apply to each line that does not set them. Quote text as in kvctl txn.
        Tab completes, Ctrl-C interrupts the running command, and exit or Ctrl-D ends the shell.
        The history is saved only if ${LineEditor.HistoryVariable} names a file.
        If standard input is not a terminal, the shell stops at the first command that fails, with its exit code.
        Commands in the shell cannot read standard input or start processes.
        """;

    public static Command Build(CommandBuilder builder) => builder.Runs(
        CommandBuilder.New(Name, Does, "kvctl shell --timeout 30s"),
        (parsed, context, token) => RunAsync(parsed, context.Console, token));

    private static async Task<ExitCode> RunAsync(ParseResult parsed, CliConsole console, CancellationToken hungUp)
    {
        console.ReportsProgress = true;
        var isInteractive = console.IsTerminal();
        // This token source is never disposed, because a signal handler that cancels it may still be running after the
        // handler is unregistered.
        var ending = CancellationTokenSource.CreateLinkedTokenSource(hungUp);
        using var terminate = PosixSignalRegistration.Create(PosixSignal.SIGTERM, OnSignal);
        using var interrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, OnSignal);
        using var session = new ShellSession(parsed, console);
        var canEdit = isInteractive && console.Output is IOutputDevice { IsTerminal: true }
            && console.Environment("TERM") is not (null or "" or "dumb") && Console.WindowWidth > 0;
        var lines = (canEdit ? new LineEditor(session).ReadAsync(console) : ReadPlainAsync(console, isInteractive))
            .GetAsyncEnumerator(CancellationToken.None);
        // A read from a terminal or a pipe cannot be cancelled. After a signal, WaitAsync stops waiting and leaves the
        // read pending, so the enumerator is not disposed in that case.
        while (await lines.MoveNextAsync().AsTask().WaitAsync(ending.Token))
        {
            var code = await session.RunAsync(lines.Current, ending.Token);
            ending.Token.ThrowIfCancellationRequested();
            if (code is not null && (code == 0 || isInteractive)) continue;
            await lines.DisposeAsync();
            return (ExitCode)(code ?? 0);
        }
        return ExitCode.Ok;

        // On a terminal, Ctrl-C interrupts only the running command, which has its own handler.
        void OnSignal(PosixSignalContext signal)
        {
            signal.Cancel = true;
            if (signal.Signal == PosixSignal.SIGTERM || !isInteractive) ending.Cancel();
        }
    }

    private static async IAsyncEnumerable<string> ReadPlainAsync(CliConsole console, bool prompts)
    {
        if (prompts) console.Error.Write(Prompt);
        await foreach (var line in StandardInput.ReadLinesAsync(console, InputLimits.ScriptBytesMax))
        {
            yield return line;
            if (prompts) console.Error.Write(Prompt);
        }
    }
}
