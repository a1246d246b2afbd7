using System.CommandLine;
using System.Text;
using KvStore.Backup;
using KvStore.Cli.Output;
using KvStore.Client;

namespace KvStore.Cli.Commands;

/// <summary><c>kvctl restore</c>.</summary>
internal static class RestoreCommand
{
    public static Command Build(CommandBuilder builder)
    {
        var location = new Argument<string>("DIR") { Description = BackupCommand.BackupHelp };
        var prefix = new BytesOption<string?>("--prefix")
        {
            Description = "Restore only the keys of --keyspace with this prefix; \"\" selects all of them",
            HelpName = "P",
        };
        var targetPrefix = new BytesOption<string?>("--as")
        {
            Description = "With --prefix: the prefix that replaces it in the restored keys", HelpName = "P",
        };
        var into = new Option<string?>("--into")
        {
            Description = "With --prefix: the keyspace that receives the keys", HelpName = "NAME",
        };
        var at = new Option<string?>("--at")
        {
            Description = "The recovery point, such as 2026-12-20T14:05:00Z; default: the newest data",
            HelpName = "TIME",
        };
        var users = new Option<string?>("--users")
        {
            Description = "Restore a whole cluster with its users and roles (default), without them, or only them",
            HelpName = "with|without|only",
        };
        users.AcceptOnlyFromAmong("with", "without", "only");
        var backup = new Option<string?>("--backup")
        {
            Description = "The full backup to restore, with the log that continues it; default: the newest, unless it "
                + "is partial, corrupt or possibly of another cluster",
            HelpName = "NAME",
        };
        var skipExpired = new Option<bool>("--skip-expired")
        {
            Description = "Leave out the keys whose TTL or lease has elapsed by now (default)",
        };
        var reviveExpired = new Option<bool>("--revive-expired")
        {
            Description = "Continue TTLs and leases from the recovery point, so that keys that have expired return",
        };
        var keyFile = BackupCommand.KeyFile();
        var command =
            CommandBuilder.New("restore",
                "Restores a backup into a new, empty cluster, or with --prefix some of its keys next to existing data. "
                + "Prints the number of keys. Repeating a failed restore resumes it.",
                "kvctl put job/1 x && kvctl backup create backups && kvctl restore backups --prefix job/ --as old/job/");
        command.Add(location);
        foreach (var option in (Option[])[at, backup, prefix, targetPrefix, into, users, skipExpired, reviveExpired])
            command.Add(option);
        command.Add(keyFile);
        command.Validators.Add(result =>
        {
            if (result.GetValue(prefix) is null
                && (result.GetValue(targetPrefix) is not null || result.GetValue(into) is not null))
                result.AddError("--as and --into require --prefix");
            if (result.GetValue(prefix) is not null && result.GetResult(users) is not null)
                result.AddError("--prefix restores no users, so it cannot be combined with --users");
            if (result.GetValue(skipExpired) && result.GetValue(reviveExpired))
                result.AddError("--skip-expired cannot be combined with --revive-expired");
        });
        return builder.Runs(command, (parsed, context, token) =>
        {
            var options = new KvRestoreOptions
            {
                Prefix = parsed.GetValue(prefix) is not { } selected ? null : new(context.Keys.Read(selected))
                {
                    Keyspace = context.Keyspace, TargetKeyspace = parsed.GetValue(into),
                    TargetPrefix = context.Keys.Read(parsed.GetValue(targetPrefix) ?? selected),
                },
                RecoveryPoint = parsed.GetValue(at) is { } text
                    ? DateTimeOffset.FromUnixTimeSeconds(RecoveryPointArgument.Parse(text, at.Name)) : null,
                Users = Enum.Parse<KvRestoreUsers>(parsed.GetValue(users) ?? "with", ignoreCase: true),
                Backup = parsed.GetValue(backup),
                SkipExpired = !parsed.GetValue(reviveExpired),
            };
            return RunAsync(parsed.GetValue(location)!, parsed.GetValue(keyFile), options, context, token);
        });
    }

    private static async Task<ExitCode> RunAsync(string location, string? keyFile, KvRestoreOptions options,
        CommandContext context, CancellationToken cancellationToken)
    {
        context.Console.ReportsProgress = true;
        using var reporter = new BackupReporter(context.Console);
        using var store = BackupCommand.Open(location, keyFile, context, reporter);
        await using var client = await context.ConnectAsync(cancellationToken, KvTransport.Bulk);
        var result = await store.RestoreAsync(client, options with { Progress = reporter }, cancellationToken);
        reporter.ClearBar();
        context.Print(new CommandOutput
        {
            Columns = options.SkipExpired ? ["restored", "expired"] : ["restored"],
            Rows = options.SkipExpired ? [[result.Keys, result.ExpiredKeys]] : [[result.Keys]],
            IsList = false,
            Text = Encoding.UTF8.GetBytes($"{result.Keys}\n"),
        });
        return ExitCode.Ok;
    }
}
