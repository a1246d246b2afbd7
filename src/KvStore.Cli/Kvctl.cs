using System.CommandLine;
using KvStore.Backup;
using KvStore.Cli.Commands;
using KvStore.Cli.Streams;
using KvStore.Client;

namespace KvStore.Cli;

/// <summary>Builds the command tree, runs the selected command, and maps its errors to exit codes.</summary>
internal static class Kvctl
{
    /// <summary>
    /// The grace period after an interrupt, in which a command can terminate its child process and release its lock.
    /// </summary>
    private static readonly TimeSpan TerminationTime = TimeSpan.FromSeconds(20);

    /// <summary>Disables response files, so that an argument such as @daily is treated as data.</summary>
    private static readonly ParserConfiguration Parser = new() { ResponseFileTokenReplacer = null };

    /// <param name="args">The arguments, which may contain raw bytes encoded as <see cref="ByteText"/>.</param>
    /// <param name="console">The standard streams and environment.</param>
    /// <param name="interrupted">Interrupts the command, in addition to SIGINT and SIGTERM, which this method
    /// handles.</param>
    public static async Task<int> RunAsync(string[] args, CliConsole console, CancellationToken interrupted = default)
    {
        var parsed = Build(console).Parse(args, Parser);
        if (!Examples.IsHelp(parsed) && Mistakes(parsed) is { Count: > 0 } mistakes)
        {
            foreach (var mistake in mistakes) console.Error.WriteLine($"kvctl: {mistake}");
            console.Error.WriteLine($"Try: {CommandLine(parsed, console.Program)} --help");
            return (int)ExitCode.Usage;
        }
        if (!Examples.IsHelp(parsed) && EmptyPaths.In(parsed).FirstOrDefault() is { } empty)
        {
            console.Error.WriteLine($"kvctl: {empty}");
            return (int)ExitCode.Usage;
        }
        var invocation = new InvocationConfiguration
        {
            EnableDefaultExceptionHandler = false,
            ProcessTerminationTimeout = TerminationTime,
            Output = new StreamWriter(console.Output) { AutoFlush = true },
            Error = console.Error,
        };
        try
        {
            return await parsed.InvokeAsync(invocation, interrupted);
        }
        catch (OutputClosedException)
        {
            // The output was closed while printing the help or the version, which bypass the commands' error handling.
            return (int)ExitCode.Ok;
        }
    }

    /// <summary>
    /// Returns the usage errors. Unknown options take precedence, because a typo usually causes the parser's other
    /// errors.
    /// </summary>
    private static List<string> Mistakes(ParseResult parsed)
    {
        List<string> unknown = [.. UnknownOptions.In(parsed)];
        return unknown.Count > 0
            ? unknown : [.. parsed.Errors.Select(error => error.Message), .. RawByteArguments.Misplaced(parsed)];
    }

    public static RootCommand Build(CliConsole console)
    {
        var root = new RootCommand("Reads and writes keys, and administers a KvStore cluster.");
        Examples.Remember(root, "kvctl put greeting hello && kvctl get greeting");
        Examples.ShowInHelp(root);
        var globals = new GlobalOptions();
        globals.AddTo(root);
        var builder = new CommandBuilder(globals, console);
        root.Add(GetCommand.Build(builder));
        root.Add(PutCommand.Build(builder));
        root.Add(DeleteCommand.Build(builder));
        root.Add(SwapCommand.Build(builder));
        root.Add(IncrementCommand.Build(builder));
        root.Add(TtlCommand.Build(builder));
        root.Add(ScanCommand.Build(builder));
        root.Add(TransactionCommand.Build(builder));
        root.Add(WatchCommand.Build(builder));
        root.Add(CompactCommand.Build(builder));
        root.Add(ExportCommand.Build(builder));
        root.Add(ImportCommand.Build(builder));
        root.Add(BackupCommand.Build(builder));
        root.Add(RestoreCommand.Build(builder));
        root.Add(EtcdCommand.Build(builder));
        root.Add(LeaseCommand.Build(builder));
        root.Add(LockCommand.Build(builder));
        root.Add(ElectCommand.Build(builder));
        root.Add(ClusterCommand.Build(builder));
        root.Add(NodeCommand.Build(builder));
        root.Add(ReplicaCommand.Build(builder));
        root.Add(GroupCommand.Build(builder));
        root.Add(KeyspaceCommand.Build(builder));
        root.Add(RangeCommand.Build(builder));
        root.Add(TransferCommand.Build(builder));
        root.Add(TopCommand.Build(builder));
        root.Add(SlowCommand.Build(builder));
        root.Add(EventsCommand.Build(builder));
        root.Add(DebugCommand.Build(builder));
        root.Add(BenchCommand.Build(builder));
        root.Add(CertificateCommand.Build(builder));
        root.Add(UserCommand.Build(builder));
        root.Add(RoleCommand.Build(builder));
        root.Add(LocalCommand.Build(builder));
        root.Add(KubernetesCommand.Build(builder));
        root.Add(CompletionCommand.Build(builder));
        return root;
    }

    /// <summary>
    /// Runs a command's handler, and converts its exceptions into a one-line message and an exit code.
    /// </summary>
    public static async Task<int> GuardAsync(CliConsole console, Func<Task<ExitCode>> work)
    {
        try
        {
            return (int)await SlowCommandNotice.WithNoticeAsync(work(), console);
        }
        catch (OutputClosedException)
        {
            return (int)ExitCode.Ok;
        }
        catch (Exception e) when (e is KvException or KvBackupException or CommandException or IOException
            or UnauthorizedAccessException)
        {
            console.Error.WriteLine($"kvctl: {e.Message}");
            return (int)ExitCodes.Of(e);
        }
        catch (OperationCanceledException)
        {
            console.Error.WriteLine("kvctl: interrupted");
            return (int)ExitCode.Error;
        }
    }

    private static string CommandLine(ParseResult parsed, string program)
    {
        var names = new List<string>();
        for (System.CommandLine.Parsing.SymbolResult? at = parsed.CommandResult;
             at is System.CommandLine.Parsing.CommandResult command;
             at = at.Parent)
            names.Insert(0, command.Command is RootCommand ? program : command.Command.Name);
        return string.Join(' ', names);
    }
}
