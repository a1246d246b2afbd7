using System.CommandLine;
using System.Text;
using KvStore.Backup.Catalog;
using KvStore.Backup.Clusters;
using KvStore.Backup.Continuous;
using KvStore.Backup.Storage;
using KvStore.Cli.Output;

namespace KvStore.Cli.Commands;

/// <summary><c>backup run</c> and <c>backup stop</c>.</summary>
internal static class BackupRunCommand
{
    public static Command Run(CommandBuilder builder)
    {
        var directory = new Argument<string>("DIR") { Description = "Where backups are kept" };
        var every = Time("--every", "How often new writes are saved; default: 5s");
        var fullEvery = Time("--full-every", "How often a full backup is taken; default: 24h");
        var keepFor = Time("--keep-for", "Promise moments of this age, like 7d, and prune all older backups in DIR");
        var (keyspaces, rate, keyFile) = (BackupCommand.Keyspaces(), BackupCommand.Rate(), BackupCommand.KeyFile());
        var command =
            CommandBuilder.New("run",
                "Saves every write until it is interrupted, so that `restore --at` brings any second back. Prints the "
                + "first such moment. The cluster keeps what is not saved, so the same command goes on without a gap.",
                "kvctl backup run backups --keep-for 7d");
        command.Add(directory);
        foreach (var option in (Option[])[every, fullEvery, keepFor, keyspaces, rate, keyFile]) command.Add(option);
        return builder.Runs(command, (parsed, context, token) => RunAsync(parsed.GetValue(directory)!,
            new ContinuousBackupSettings(BackupCommand.ReadKeyspaces(parsed, keyspaces), BackupCommand.ReadKey(parsed,
                keyFile),
                Durations.Parse(parsed.GetValue(every) ?? "5s", every.Name, TimeSpan.FromHours(1)),
                BackupCommand.ReadAge(parsed, fullEvery) ?? TimeSpan.FromDays(1),
                BackupCommand.ReadAge(parsed, keepFor), BackupCommand.ReadRate(parsed, rate)), context, token));
    }

    public static Command Stop(CommandBuilder builder)
    {
        var directory = new Argument<string?>("DIR")
        {
            Description = "What `backup run` was given", Arity = ArgumentArity.ZeroOrOne,
        };
        var name = new Option<string?>("--name")
        {
            Description = "Instead of DIR: the backup's name, as the nodes' metrics have it", HelpName = "NAME",
        };
        var command =
            CommandBuilder.New("stop",
                "Ends a running backup for good: the cluster keeps no history for it, and raises no alarm. Its files stay.",
                "kvctl backup stop backups");
        command.Add(directory);
        command.Add(name);
        return builder.Runs(command,
            (parsed, context, token) => StopAsync(parsed.GetValue(directory), parsed.GetValue(name), context, token));
    }

    private static Option<string?> Time(string name, string description) =>
        new(name) { Description = description, HelpName = "TIME" };

    private static async Task<ExitCode> RunAsync(string place, ContinuousBackupSettings options, CommandContext context,
        CancellationToken cancellationToken)
    {
        Waiting.Silenced = true;
        var tell = BackupCommand.Teller(context);
        using var storage = BackupStorage.At(place, context.Console.Environment);
        await using var client = await context.ConnectAsync(cancellationToken).ConfigureAwait(false);
        await using var run = new ContinuousBackup(new ConnectedCluster(client), storage, options, TimeProvider.System,
            tell);
        try
        {
            await run.RunAsync(from => context.Print(Covered(from)), cancellationToken).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            tell($"the cluster keeps new writes until this is run again, or until: kvctl backup stop {place}");
        }
        return ExitCode.Ok;
    }

    private static CommandResult Covered(long from) => new()
    {
        Columns = ["from"], Rows = [[RecoveryPoints.Format(from)]], IsList = false,
        Text = Encoding.UTF8.GetBytes(RecoveryPoints.Format(from) + "\n"),
    };

    private static async Task<ExitCode> StopAsync(string? place, string? name, CommandContext context,
        CancellationToken cancellationToken)
    {
        if (place is null == name is null) throw new CommandException(ExitCode.Usage, "give either DIR or --name");
        if (name is null)
        {
            using var storage = BackupStorage.At(place!, context.Console.Environment);
            name = await OpenedLog.NameAsync(storage, cancellationToken).ConfigureAwait(false);
        }
        await using var client = await context.ConnectAsync(cancellationToken).ConfigureAwait(false);
        RequiredClusterVersion.Require(await client.Cluster.MapAsync(cancellationToken).ConfigureAwait(false), "backups run");
        return await client.Cluster.History.ReleaseAsync(name, cancellationToken).ConfigureAwait(false)
            ? ExitCode.Ok
            : throw new CommandException(ExitCode.NotFound, $"the cluster keeps nothing for a backup '{name}'");
    }
}
