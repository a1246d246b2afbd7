using System.CommandLine;
using System.Text;
using KvStore.Backup;
using KvStore.Cli.Output;

namespace KvStore.Cli.Commands;

/// <summary><c>backup run</c> and <c>backup stop</c>, the commands of continuous backup.</summary>
internal static class BackupRunCommand
{
    public static Command Run(CommandBuilder builder)
    {
        var location = new Argument<string>("DIR") { Description = BackupCommand.LocationHelp };
        var every = Time("--every", "How often new writes are stored; default: 5s");
        var fullEvery = Time("--full-every", "How often a full backup is taken; default: 24h");
        var keepFor = Time("--keep-for", "The retention period, such as 7d. Older backups in DIR are pruned");
        var (full, keyFile, plaintext) = (new BackupOptions(), BackupCommand.KeyFile(), BackupCommand.AllowPlaintext());
        var command =
            CommandBuilder.New("run",
                "Runs a continuous backup for point-in-time recovery (PITR) until interrupted. Prints the first "
                + "recovery point that `restore --at` accepts. The cluster retains writes that are not stored yet, so "
                + "the same command resumes without a gap.", "kvctl backup run backups --keep-for 7d");
        command.Add(location);
        foreach (var option in (Option[])[every, fullEvery, keepFor]) command.Add(option);
        full.AddTo(command);
        command.Add(keyFile);
        command.Add(plaintext);
        return builder.Runs(command, async (parsed, context, token) =>
        {
            context.Console.ReportsProgress = true;
            using var reporter = new BackupReporter(context.Console);
            var options = new KvContinuousBackupOptions
            {
                Interval = Durations.Parse(parsed.GetValue(every) ?? "5s", every.Name, TimeSpan.FromHours(1)),
                FullBackupInterval = BackupCommand.ReadAge(parsed, fullEvery) ?? TimeSpan.FromDays(1),
                Retention = BackupCommand.ReadAge(parsed, keepFor), FullBackup = full.Read(parsed, reporter),
                OnRestorable = from =>
                {
                    reporter.ClearBar();
                    context.Print(FirstRecoveryPoint(BackupCommand.Format(from)));
                },
            };
            using var store = BackupCommand.Open(parsed.GetValue(location)!, parsed.GetValue(keyFile), context,
                reporter, parsed.GetValue(plaintext));
            await using var client = await context.ConnectAsync(token);
            try
            {
                await store.RunContinuousBackupAsync(client, options, token);
            }
            catch (OperationCanceledException) when (token.IsCancellationRequested)
            {
                reporter.WriteLine("the cluster retains new writes until you run this command again, or end the backup "
                    + $"with: kvctl backup stop {parsed.GetValue(location)}");
            }
            return ExitCode.Ok;
        });
    }

    public static Command Stop(CommandBuilder builder)
    {
        var location = new Argument<string?>("DIR")
        {
            Description = "The location of the continuous backup", Arity = ArgumentArity.ZeroOrOne,
        };
        var name = new Option<string?>("--name")
        {
            Description = "Instead of DIR: the backup's name, as the nodes' metrics report it", HelpName = "NAME",
        };
        var command =
            CommandBuilder.New("stop",
                "Stops a continuous backup permanently. The cluster releases its retention hold and stops reporting "
                + "its metrics. The backup files remain.", "kvctl backup stop backups");
        command.Add(location);
        command.Add(name);
        return builder.Runs(command,
            (parsed, context, token) => StopAsync(parsed.GetValue(location), parsed.GetValue(name), context, token));
    }

    private static Option<string?> Time(string name, string description) =>
        new(name) { Description = description, HelpName = "TIME" };

    private static CommandOutput FirstRecoveryPoint(string from) => new()
    {
        Columns = ["from"], Rows = [[from]], IsList = false, Text = Encoding.UTF8.GetBytes(from + "\n"),
    };

    private static async Task<ExitCode> StopAsync(string? location, string? name, CommandContext context,
        CancellationToken cancellationToken)
    {
        if (location is null == name is null) throw new CommandException(ExitCode.Usage,
            "specify either DIR or --name");
        using var reporter = new BackupReporter(context.Console);
        using var store = location is null ? null : BackupCommand.Open(location, null, context, reporter);
        return await context.WithClientAsync(
            client => store?.StopContinuousBackupAsync(client, cancellationToken)
                ?? KvBackupStore.ReleaseRetentionHoldAsync(client, name!, cancellationToken), cancellationToken);
    }
}
