using System.CommandLine;
using System.CommandLine.Parsing;
using KvStore.Backup;
using KvStore.Cli.Commands;
using KvStore.Cli.Interactive;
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
    public static Task<int> RunAsync(string[] args, CliConsole console, CancellationToken interrupted = default) =>
        args is [var directive, var line] && directive.StartsWith("[suggest", StringComparison.Ordinal)
            ? GuardAsync(console, () => CompletionCommand.SuggestAsync(line, console, interrupted))
            : RunAsync(args, console, connections: null, interrupted);

    /// <param name="connections">The connections of the shell that runs the command, or null outside a shell.</param>
    /// <inheritdoc cref="RunAsync(string[], CliConsole, CancellationToken)"/>
    public static async Task<int> RunAsync(string[] args, CliConsole console, SharedConnections? connections,
        CancellationToken interrupted)
    {
        var globals = new GlobalOptions();
        var root = Build(console, globals, connections);
        var parsed = Parse(root, args);
        var unknown = UnknownCommand.In(parsed, args, words => Parse(root, words));
        if (unknown?.Translate(args) is { } translated)
            return await RunAsync(translated, console, connections, interrupted);
        if (!Examples.IsHelp(parsed))
        {
            var mistakes = unknown is null ? Mistakes(parsed) : [unknown.Message(console.Program)];
            foreach (var mistake in mistakes) console.Error.WriteLine($"kvctl: {mistake}");
            if (UsageHints.For(parsed, console.Program) is { } hint) console.Error.WriteLine($"kvctl: {hint}");
            if (mistakes.Count > 0)
            {
                var command = unknown?.Parent ?? parsed.CommandResult.Command;
                console.Error.WriteLine($"Try: {PathOf(command, console.Program)} --help");
                return (int)ExitCode.Usage;
            }
        }
        if (!Examples.IsHelp(parsed)
            && EmptyPathCheck.In(parsed).Concat(EmptyArgumentCheck.In(parsed, globals)).FirstOrDefault() is { } empty)
        {
            console.Error.WriteLine($"kvctl: {empty}");
            return (int)ExitCode.Usage;
        }
        var invocation = new InvocationConfiguration
        {
            EnableDefaultExceptionHandler = false,
            // The shell and the check handle signals themselves, because they outlive an interrupt.
            ProcessTerminationTimeout =
                parsed.CommandResult.Command.Name is ShellCommand.Name or CheckCommand.Name ? null : TerminationTime,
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
            ? unknown
            : [.. parsed.Errors.Select(error => ConversionErrors.Reword(error.Message)).Distinct(),
                .. RawByteArguments.Misplaced(parsed)];
    }

    public static ParseResult Parse(Command root, string[] args) => root.Parse(args, Parser);

    public static RootCommand Build(CliConsole console) => Build(console, new GlobalOptions(), connections: null);

    public static RootCommand Build(CliConsole console, GlobalOptions globals, SharedConnections? connections)
    {
        var root = new RootCommand("Reads and writes keys, and administers a KvStore cluster.");
        Examples.Remember(root, "kvctl put greeting hello && kvctl get greeting");
        Examples.ShowInHelp(root);
        globals.AddTo(root);
        var builder = new CommandBuilder(globals, console, connections);

        var group = new CommandGroup(root, "Read and write keys");
        group.Add(GetCommand.Build(builder));
        group.Add(PutCommand.Build(builder));
        group.Add(DeleteCommand.Build(builder));
        group.Add(SwapCommand.Build(builder));
        group.Add(IncrementCommand.Build(builder));
        group.Add(UpdateCommand.Build(builder));
        group.Add(TtlCommand.Build(builder));
        group.Add(ScanCommand.Build(builder));
        group.Add(IndexCommand.Build(builder));
        group.Add(TransactionCommand.Build(builder));
        group.Add(WatchCommand.Build(builder));
        group.Add(CompactCommand.Build(builder));

        group = new CommandGroup(root, "Back up and move data");
        group.Add(ExportCommand.Build(builder));
        group.Add(ImportCommand.Build(builder));
        group.Add(BackupCommand.Build(builder));
        group.Add(RestoreCommand.Build(builder));
        group.Add(StandbyCommand.Build(builder));
        group.Add(ChangeFeedCommand.Build(builder));
        group.Add(EtcdCommand.Build(builder));

        group = new CommandGroup(root, "Coordinate applications");
        group.Add(LeaseCommand.Build(builder));
        group.Add(LockCommand.Build(builder));
        group.Add(LocksCommand.Build(builder));
        group.Add(ElectCommand.Build(builder));
        group.Add(QueueCommand.Build(builder));

        group = new CommandGroup(root, "Operate the cluster");
        group.Add(ClusterCommand.Build(builder));
        group.Add(NodeCommand.Build(builder));
        group.Add(ReplicaCommand.Build(builder));
        group.Add(GroupCommand.Build(builder));
        group.Add(KeyspaceCommand.Build(builder));
        group.Add(RangeCommand.Build(builder));
        group.Add(TransferCommand.Build(builder));
        group.Add(EncryptionCommand.Build(builder));

        group = new CommandGroup(root, "Diagnose and measure");
        group.Add(DoctorCommand.Build(builder));
        group.Add(TopCommand.Build(builder));
        group.Add(SlowCommand.Build(builder));
        group.Add(EventsCommand.Build(builder));
        group.Add(DebugCommand.Build(builder));
        group.Add(BenchCommand.Build(builder));
        group.Add(CheckCommand.Build(builder, globals));

        group = new CommandGroup(root, "Secure the cluster");
        group.Add(CertificateCommand.Build(builder));
        group.Add(UserCommand.Build(builder));
        group.Add(RoleCommand.Build(builder));
        group.Add(IssuerCommand.Build(builder));

        group = new CommandGroup(root, "Set up and use tools");
        group.Add(LocalCommand.Build(builder));
        group.Add(KubernetesCommand.Build(builder));
        group.Add(ShellCommand.Build(builder));
        group.Add(CompletionCommand.Build(builder));
        GuardValidators(root);
        return root;
    }

    /// <summary>
    /// A validator that reads an option with an invalid value, such as <c>--limit many</c>, gets an exception from the
    /// parser. This reports it as a usage error.
    /// </summary>
    private static void GuardValidators(Command command)
    {
        foreach (var inner in command.Subcommands) GuardValidators(inner);
        foreach (var option in command.Options) Guard(option.Validators);
        foreach (var argument in command.Arguments) Guard(argument.Validators);
        Guard(command.Validators);
    }

    private static void Guard<T>(List<Action<T>> registered) where T : SymbolResult
    {
        if (registered.Count == 0) return;
        var validators = registered.ToList();
        registered.Clear();
        registered.Add(result =>
        {
            try
            {
                foreach (var validate in validators) validate(result);
            }
            catch (InvalidOperationException e)
            {
                result.AddError(e.Message);
            }
        });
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

    /// <summary>Returns the words that invoke a command, such as "kvctl node drain".</summary>
    public static string PathOf(Command command, string program) =>
        command.Parents.FirstOrDefault() is Command parent ? $"{PathOf(parent, program)} {command.Name}" : program;
}
