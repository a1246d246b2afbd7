using System.CommandLine;
using System.Text;
using KvStore.Backup.Catalog;
using KvStore.Backup.Clusters;
using KvStore.Backup.Files;
using KvStore.Backup.Full;
using KvStore.Backup.Storage;
using KvStore.Cli.Output;

namespace KvStore.Cli.Commands;

internal static class BackupCommand
{
    internal sealed record CreateOptions(string Directory, string[]? Keyspaces, long BytesPerSecondMax, byte[]? Key);

    public static Command Build(CommandBuilder builder)
    {
        var command = CommandBuilder.New("backup", "Takes and looks at backups.", "kvctl backup list .");
        command.Add(Create(builder));
        command.Add(BackupRunCommand.Run(builder));
        command.Add(BackupRunCommand.Stop(builder));
        command.Add(List(builder));
        command.Add(
            OnOne(builder, "show",
                "Shows the moments that `backup run` has covered; of one backup, each range and the moment it is of.",
                ShowAsync));
        command.Add(
            OnOne(builder, "verify",
                "Reads all files of a backup, and all that `backup run` has saved, and tells the first that is not "
                + "what was written.", VerifyAsync));
        command.Add(Prune(builder));
        return command;
    }

    private static Argument<string> Directory(string description) =>
        new("DIR") { Description = description };

    internal static Option<string?> KeyFile() => new("--key-file")
    {
        Description = "The file with the key of encrypted backups: 32 random bytes in base64", HelpName = "FILE",
    };

    internal static byte[]? ReadKey(ParseResult parsed, Option<string?> keyFile) =>
        parsed.GetValue(keyFile) is { } path ? BackupKeyFile.Read(path) : null;

    internal static Option<string?> Keyspaces() => new("--keyspaces")
    {
        Description = "Only these, separated by commas; default: all", HelpName = "NAMES",
    };

    internal static string[]? ReadKeyspaces(ParseResult parsed, Option<string?> keyspaces) =>
        parsed.GetValue(keyspaces)?.Split(',', StringSplitOptions.TrimEntries);

    internal static Option<int> Rate() => new("--rate")
    {
        Description = "Read a full backup with at most N MiB a second; 0: as fast as it goes", HelpName = "N",
    };

    internal static long ReadRate(ParseResult parsed, Option<int> rate) => parsed.GetValue(rate) is >= 0 and var most
        ? (long)most << 20 : throw new CommandException(ExitCode.Usage, "--rate must not be negative");

    internal static TimeSpan? ReadAge(ParseResult parsed, Option<string?> option) =>
        parsed.GetValue(option) is { } text ? Durations.Parse(text, option.Name, TimeSpan.FromDays(36_500)) : null;

    /// <summary>Takes lines for the user, from any thread.</summary>
    internal static Action<string> Teller(CommandContext context)
    {
        var error = TextWriter.Synchronized(context.Console.Error);
        return line => error.WriteLine($"kvctl: {line}");
    }

    private static Command Create(CommandBuilder builder)
    {
        var directory = Directory("Where backups are kept: it gets a folder of its own there");
        var (keyspaces, rate) = (Keyspaces(), Rate());
        var keyFile = KeyFile();
        var command =
            CommandBuilder.New("create",
                "Saves all keys, leases with their remaining time, and users while the cluster works, and prints the "
                + "backup's name. Each range is as it was at one moment. A backup that was stopped less than an hour "
                + "ago is gone on with.", "kvctl backup create backups");
        command.Add(directory);
        foreach (var option in (Option[])[keyspaces, rate, keyFile]) command.Add(option);
        return builder.Runs(command, (parsed, context, token) => CreateAsync(
            new CreateOptions(parsed.GetValue(directory)!, ReadKeyspaces(parsed, keyspaces), ReadRate(parsed, rate),
                ReadKey(parsed, keyFile)), context, token));
    }

    private static Command List(CommandBuilder builder)
    {
        var directory = Directory("Where backups are kept");
        var command =
            CommandBuilder.New("list", "Lists the backups in a folder, oldest first.",
                "kvctl backup create backups && kvctl backup list backups");
        command.Add(directory);
        return builder.Runs(command,
            (parsed, context, token) => ListAsync(parsed.GetValue(directory)!, context, token));
    }

    private static Command Prune(CommandBuilder builder)
    {
        var directory = Directory("Where backups are kept");
        var keep = new Option<int?>("--keep")
        {
            Description = "How many whole backups stay at least: the newest", HelpName = "N",
        };
        var keepFor = new Option<string?>("--keep-for")
        {
            Description = "What is needed to go back so far stays, like 7d", HelpName = "TIME",
        };
        var command =
            CommandBuilder.New("prune",
                "Removes the oldest backups, and the log that only they needed, but no moment that `backup run` has "
                + "promised. Prints their names.", "kvctl backup create backups && kvctl backup prune backups --keep 7");
        command.Add(directory);
        command.Add(keep);
        command.Add(keepFor);
        return builder.Runs(command, (parsed, context, token) =>
            PruneAsync(parsed.GetValue(directory)!, parsed.GetValue(keep), ReadAge(parsed, keepFor), context, token));
    }

    private static Command OnOne(CommandBuilder builder, string name, string does,
        Func<IBackupStorage, byte[]?, CommandContext, CancellationToken, Task<ExitCode>> run)
    {
        var directory = Directory("A backup's own folder, or where backups are kept: then the newest one");
        var keyFile = KeyFile();
        var command = CommandBuilder.New(name, does, $"kvctl backup create backups && kvctl backup {name} backups");
        command.Add(directory);
        command.Add(keyFile);
        return builder.Runs(command, async (parsed, context, token) =>
        {
            using var storage = BackupStorage.At(parsed.GetValue(directory)!, context.Console.Environment);
            return await run(storage, ReadKey(parsed, keyFile), context, token).ConfigureAwait(false);
        });
    }

    internal static async Task<ExitCode> CreateAsync(CreateOptions options, CommandContext context,
        CancellationToken cancellationToken)
    {
        Waiting.Silenced = true;
        using var storage = BackupStorage.At(options.Directory, context.Console.Environment);
        await using var client = await context.ConnectAsync(cancellationToken).ConfigureAwait(false);
        var map = await client.Cluster.MapAsync(cancellationToken).ConfigureAwait(false);
        await using var start =
            await PendingBackup.InAsync(storage, map, options.Keyspaces, options.Key, DateTimeOffset.UtcNow,
                notBefore: default, cancellationToken).ConfigureAwait(false);
        var folder = start.Folder;
        if (start.Manifest.Files.Count > 0) context.Console.Error.WriteLine($"kvctl: going on with {folder.Path}");
        BackupManifest? done = null;
        try
        {
            done =
                await new FullBackupWriter(new ConnectedCluster(client), folder, start.Manifest, start.Key,
                    TimeProvider.System).RunAsync(options.BytesPerSecondMax, Teller(context), cancellationToken)
                    .ConfigureAwait(false);
            context.Print(Describe(folder, done));
            return ExitCode.Ok;
        }
        finally
        {
            if (done is null)
                context.Console.Error.WriteLine(
                    $"kvctl: {folder.Path} is not finished; the same command goes on with it within an hour");
        }
    }

    internal static async Task<ExitCode> ListAsync(string place, CommandContext context,
        CancellationToken cancellationToken)
    {
        using var storage = BackupStorage.At(place, context.Console.Environment);
        var rows = new List<object?[]>();
        foreach (var folder in await BackupFolder.InAsync(storage, cancellationToken).ConfigureAwait(false))
            rows.Add(Row(folder, (await folder.ReadProgressAsync(cancellationToken).ConfigureAwait(false))?.Manifest
                ?? await folder.ReadManifestAsync(null, cancellationToken).ConfigureAwait(false)));
        context.Print(
            CommandResult.List(["backup", "state", "started", "finished", "keys", "bytes", "keyspaces"], rows));
        return ExitCode.Ok;
    }

    private static async Task<ExitCode> PruneAsync(string place, int? keep, TimeSpan? keepFor, CommandContext context,
        CancellationToken cancellationToken)
    {
        if (keep < 1) throw new CommandException(ExitCode.Usage, "--keep must be at least 1");
        if (keep is null && keepFor is null)
            throw new CommandException(ExitCode.Usage, "say what stays: --keep, --keep-for, or both");
        using var storage = BackupStorage.At(place, context.Console.Environment);
        var removed =
            await new Pruner(storage, DateTimeOffset.UtcNow, Teller(context))
                .RunAsync(keep ?? 1, keepFor ?? TimeSpan.Zero, cancellationToken).ConfigureAwait(false);
        context.Print(
            new CommandResult
            {
                Columns = ["removed"], Rows = [.. removed.Select(name => new object?[] { name })], IsList = true,
                Text = Encoding.UTF8.GetBytes(string.Concat(removed.Select(name => name + "\n"))),
            });
        return ExitCode.Ok;
    }

    private static async Task<ExitCode> ShowAsync(IBackupStorage storage, byte[]? key, CommandContext context,
        CancellationToken cancellationToken)
    {
        var folder = await BackupFolder.FindAsync(storage, cancellationToken).ConfigureAwait(false);
        var manifest = await folder.ReadManifestAsync(key, cancellationToken).ConfigureAwait(false);
        if (await RecoveryWindow.InAsync(storage, cancellationToken).ConfigureAwait(false) is { Count: > 0 } spans)
        {
            context.Print(CommandResult.List(["from", "until", "keyspaces", "name"],
                RecoveryWindow.Longest(spans).Select(span => new object?[]
            {
                RecoveryPoints.Format(span.From), RecoveryPoints.Format(span.Until), string.Join(',',
                    span.Full.Keyspaces),
                span.Last.Name,
            })));
            return ExitCode.Ok;
        }
        context.Print(CommandResult.List(["keyspace", "range", "at", "revision", "keys", "bytes"],
            manifest.Ranges.Select(range => new object?[]
        {
            range.Keyspace, range.Range, RecoveryPoints.Format(range.At), range.Revision, Sum(range, file => file.Keys),
            Sum(range, file => file.Bytes),
        })));
        return ExitCode.Ok;

        long Sum(BackupRange range, Func<BackupFile, long> count) =>
            manifest.Files.Where(file => file.Range == range.Range).Sum(count);
    }

    private static async Task<ExitCode> VerifyAsync(IBackupStorage storage, byte[]? key, CommandContext context,
        CancellationToken cancellationToken)
    {
        var (folder, manifest) = await BackupVerifier.RunAsync(storage, key, cancellationToken).ConfigureAwait(false);
        context.Print(Describe(folder, manifest));
        return ExitCode.Ok;
    }

    private static CommandResult Describe(BackupFolder folder, BackupManifest manifest) => new()
    {
        Columns = ["backup", "keys", "bytes"], Rows = [[folder.Path, manifest.Keys, manifest.Bytes]], IsList = false,
        Text = Encoding.UTF8.GetBytes(folder.Path + "\n"),
    };

    private static object?[] Row(BackupFolder folder, BackupManifest manifest) =>
    [
        folder.Name, manifest.Finished is null ? "unfinished" : manifest.Key is null ? "whole" : "whole, encrypted",
        RecoveryPoints.Format(manifest.Started), manifest.Finished is { } at ? RecoveryPoints.Format(at) : "-", manifest.Keys,
        manifest.Bytes, string.Join(',', manifest.Keyspaces),
    ];
}
