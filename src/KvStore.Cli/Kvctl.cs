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

        var group = new CommandGroup(root, "Read and write keys");
        group.Add(GetCommand.Build(builder));
        group.Add(PutCommand.Build(builder));
        group.Add(DeleteCommand.Build(builder));
        group.Add(SwapCommand.Build(builder));
        group.Add(IncrementCommand.Build(builder));
        group.Add(UpdateCommand.Build(builder));
        group.Add(TtlCommand.Build(builder));
        group.Add(ScanCommand.Build(builder));
        group.Add(TransactionCommand.Build(builder));
        group.Add(WatchCommand.Build(builder));
        group.Add(CompactCommand.Build(builder));

        group = new CommandGroup(root, "Back up and move data");
        group.Add(ExportCommand.Build(builder));
        group.Add(ImportCommand.Build(builder));
        group.Add(BackupCommand.Build(builder));
        group.Add(RestoreCommand.Build(builder));
        group.Add(EtcdCommand.Build(builder));

        group = new CommandGroup(root, "Coordinate applications");
        group.Add(LeaseCommand.Build(builder));
        group.Add(LockCommand.Build(builder));
        group.Add(ElectCommand.Build(builder));

        group = new CommandGroup(root, "Operate the cluster");
        group.Add(ClusterCommand.Build(builder));
        group.Add(NodeCommand.Build(builder));
        group.Add(ReplicaCommand.Build(builder));
        group.Add(GroupCommand.Build(builder));
        group.Add(KeyspaceCommand.Build(builder));
        group.Add(RangeCommand.Build(builder));
        group.Add(TransferCommand.Build(builder));

        group = new CommandGroup(root, "Diagnose and measure");
        group.Add(TopCommand.Build(builder));
        group.Add(SlowCommand.Build(builder));
        group.Add(EventsCommand.Build(builder));
        group.Add(DebugCommand.Build(builder));
        group.Add(BenchCommand.Build(builder));

        group = new CommandGroup(root, "Secure the cluster");
        group.Add(CertificateCommand.Build(builder));
        group.Add(UserCommand.Build(builder));
        group.Add(RoleCommand.Build(builder));

        group = new CommandGroup(root, "Set up and use tools");
        group.Add(LocalCommand.Build(builder));
        group.Add(KubernetesCommand.Build(builder));
        group.Add(CompletionCommand.Build(builder));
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
