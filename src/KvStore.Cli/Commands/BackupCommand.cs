using System.CommandLine;
using System.Globalization;
using System.Text;
using KvStore.Backup;
using KvStore.Cli.Output;

namespace KvStore.Cli.Commands;

/// <summary><c>kvctl backup</c>, with the subcommands that create and inspect full backups.</summary>
internal static class BackupCommand
{
    internal const string LocationHelp = "The backup location: a directory or s3://BUCKET/FOLDER";
    internal const string BackupHelp = "The folder of one backup, or a backup location to use its newest backup";

    public static Command Build(CommandBuilder builder)
    {
        var command = CommandBuilder.New("backup", "Creates, inspects and prunes backups.", "kvctl backup list .");
        command.Add(Create(builder));
        command.Add(BackupRunCommand.Run(builder));
        command.Add(BackupRunCommand.Stop(builder));
        command.Add(List(builder));
        command.Add(
            Inspect(builder, "show",
                "Shows the recovery windows of a continuous backup, or the ranges of a full backup and their times.",
                ShowAsync));
        command.Add(
            Inspect(builder, "verify",
                "Reads all files of a full backup and of the continuous backup, and reports the first corrupt one.",
                async (store, token) => Describe(await store.VerifyAsync(token))));
        command.Add(Prune(builder));
        return command;
    }

    internal static Option<string?> KeyFile() => new("--key-file")
    {
        Description = "The file with the encryption key: 32 random bytes in base64", HelpName = "FILE",
    };

    internal static Option<bool> AllowPlaintext() => new("--allow-plaintext")
    {
        Description = "Without --key-file: write plain text although the cluster or the newest backup is encrypted",
    };

    internal static KvBackupStore Open(string location, string? keyFile, CommandContext context,
        BackupReporter reporter, bool allowsPlaintext = false) =>
        new(location, context.Console.ConfigureBackups(new KvBackupStoreOptions
        {
            EncryptionKey = keyFile is null ? null : BackupKeyFile.Read(keyFile),
            AllowPlaintext = allowsPlaintext,
            Logger = reporter,
            S3Settings = context.Console.Environment,
        }));

    internal static TimeSpan? ReadAge(ParseResult parsed, Option<string?> option) =>
        parsed.GetValue(option) is { } text ? Durations.Parse(text, option.Name, KvPruneOptions.KeepForMax) : null;

    /// <summary>Formats a time as <c>--at</c> accepts it.</summary>
    internal static string Format(DateTimeOffset? time) =>
        time?.UtcDateTime.ToString("yyyy-MM-dd'T'HH:mm:ss'Z'", CultureInfo.InvariantCulture) ?? "-";

    private static Command Create(CommandBuilder builder)
    {
        var location = new Argument<string>("DIR") { Description = LocationHelp };
        var (full, keyFile, plaintext) = (new BackupOptions(), KeyFile(), AllowPlaintext());
        var allowPartial = new Option<bool>("--allow-partial")
        {
            Description = "Leave out the keyspaces that are unavailable, and record them as missing in the backup",
        };
        var command =
            CommandBuilder.New("create",
                "Takes a full backup of keys, leases and users while the cluster serves requests, and prints its "
                + "folder. Each range is a consistent snapshot. A backup that was interrupted less than an hour ago is "
                + "resumed.", "kvctl backup create backups");
        command.Add(location);
        full.AddTo(command);
        foreach (var option in (Option[])[allowPartial, keyFile, plaintext]) command.Add(option);
        return builder.Runs(command, async (parsed, context, token) =>
        {
            context.Console.ReportsProgress = true;
            using var reporter = new BackupReporter(context.Console);
            var options = full.Read(parsed, reporter) with { AllowPartial = parsed.GetValue(allowPartial) };
            using var store = Open(parsed.GetValue(location)!, parsed.GetValue(keyFile), context, reporter,
                parsed.GetValue(plaintext));
            await using var client = await context.ConnectAsync(token);
            var backup = await store.CreateBackupAsync(client, options, token);
            reporter.ClearBar();
            context.Print(Describe(backup));
            return ExitCode.Ok;
        });
    }

    private static Command List(CommandBuilder builder)
    {
        var location = new Argument<string>("DIR") { Description = LocationHelp };
        var command =
            CommandBuilder.New("list", "Lists the full backups of a location, oldest first.",
                "kvctl backup create backups && kvctl backup list backups");
        command.Add(location);
        return builder.Runs(command, async (parsed, context, token) =>
        {
            using var reporter = new BackupReporter(context.Console);
            using var store = Open(parsed.GetValue(location)!, null, context, reporter);
            context.Print(
                CommandOutput.List(
                    ["backup", "state", "started", "finished", "keys", "bytes", "keyspaces", "cluster", "missing"],
                    (await store.ListBackupsAsync(token)).Select(Row)));
            return ExitCode.Ok;
        });
    }

    private static Command Prune(CommandBuilder builder)
    {
        var location = new Argument<string>("DIR") { Description = LocationHelp };
        var keep = new Option<int?>("--keep")
        {
            Description = "Delete a backup only if N newer, intact backups of its cluster cover its keyspaces",
            HelpName = "N",
        };
        var keepFor = new Option<string?>("--keep-for")
        {
            Description = "Keep everything that is needed to go back this far, such as 7d", HelpName = "TIME",
        };
        var dryRun = new Option<bool>("--dry-run") { Description = "Print what would be deleted, and delete nothing" };
        var command =
            CommandBuilder.New("prune",
                "Deletes old full backups and the log segments that only they needed, and prints their names. The "
                + "retention period of a continuous backup is always honored.",
                "kvctl backup create backups && kvctl backup prune backups --keep 7");
        command.Add(location);
        foreach (var option in (Option[])[keep, keepFor, dryRun]) command.Add(option);
        return builder.Runs(command, async (parsed, context, token) =>
        {
            var (count, age) = (parsed.GetValue(keep), ReadAge(parsed, keepFor));
            if (count < 1) throw new CommandException(ExitCode.Usage, "--keep must be at least 1");
            if (count is null && age is null)
                throw new CommandException(ExitCode.Usage, "specify what to keep with --keep, --keep-for or both");
            var options = new KvPruneOptions
            {
                KeepCount = count ?? 1, KeepFor = age ?? TimeSpan.Zero, DryRun = parsed.GetValue(dryRun),
            };
            using var reporter = new BackupReporter(context.Console);
            using var store = Open(parsed.GetValue(location)!, null, context, reporter);
            var removed = await store.PruneAsync(options, token);
            if (options.DryRun) context.Console.Error.WriteLine("kvctl: this is a dry run; nothing was deleted");
            context.Print(new CommandOutput
            {
                Columns = ["removed"], Rows = [.. removed.Select(name => new object?[] { name })], IsList = true,
                Text = Encoding.UTF8.GetBytes(string.Concat(removed.Select(name => name + "\n"))),
            });
            return ExitCode.Ok;
        });
    }

    private static Command Inspect(CommandBuilder builder, string name, string description,
        Func<KvBackupStore, CancellationToken, Task<CommandOutput>> inspect)
    {
        var location = new Argument<string>("DIR") { Description = BackupHelp };
        var keyFile = KeyFile();
        var command =
            CommandBuilder.New(name, description, $"kvctl backup create backups && kvctl backup {name} backups");
        command.Add(location);
        command.Add(keyFile);
        return builder.Runs(command, async (parsed, context, token) =>
        {
            using var reporter = new BackupReporter(context.Console);
            using var store = Open(parsed.GetValue(location)!, parsed.GetValue(keyFile), context, reporter);
            context.Print(await inspect(store, token));
            return ExitCode.Ok;
        });
    }

    private static async Task<CommandOutput> ShowAsync(KvBackupStore store, CancellationToken cancellationToken)
    {
        var newest = await store.GetNewestBackupAsync(cancellationToken);
        var windows = await store.ListRecoveryWindowsAsync(cancellationToken);
        if (windows.Count > 0)
            return CommandOutput.List(["from", "until", "keyspaces", "name"], windows.Select(window => new object?[]
            {
                Format(window.From), Format(window.Until), string.Join(',', window.Keyspaces), window.Name,
            }));
        return CommandOutput.List(["keyspace", "range", "at", "revision", "keys", "bytes"],
            newest.Ranges.Select(range => new object?[]
        {
            range.Keyspace, range.Id, Format(range.Time), range.Revision, range.Keys, range.Bytes,
        }));
    }

    private static CommandOutput Describe(KvBackupInfo backup) => new()
    {
        Columns = ["backup", "keys", "bytes"], Rows = [[backup.Path, backup.Keys, backup.Bytes]], IsList = false,
        Text = Encoding.UTF8.GetBytes(backup.Path + "\n"),
    };

    private static object?[] Row(KvBackupInfo backup) =>
    [
        backup.Name, StateOf(backup), Format(backup.Started), Format(backup.Finished), backup.Keys, backup.Bytes,
        Join(backup.Keyspaces), backup.ClusterId ?? "-", Join(backup.MissingKeyspaces),
    ];

    private static string Join(IReadOnlyList<string> names) => names.Count == 0 ? "-" : string.Join(',', names);

    /// <summary>
    /// Returns the name of the backup's state. Scripts depend on these names, so they must not change.
    /// </summary>
    private static string StateOf(KvBackupInfo backup) => backup.State switch
    {
        KvBackupState.Finished =>
            (backup.MissingKeyspaces.Count > 0 ? "partial" : "whole") + (backup.IsEncrypted ? ", encrypted" : ""),
        KvBackupState.Unfinished => "unfinished",
        KvBackupState.Corrupt => "corrupt",
        _ => "unsupported",
    };
}
