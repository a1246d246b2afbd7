using System.CommandLine;
using System.Globalization;
using System.Text;
using KvStore.Cli.Backups;
using KvStore.Cli.Backups.Storage;
using KvStore.Cli.Output;

namespace KvStore.Cli.Commands;

internal static class BackupCommand
{
    internal sealed record CreateOptions(string Directory, string[]? Keyspaces, long BytesPerSecondMax, byte[]? Key);

    public static Command Build(CommandBuilder builder)
    {
        var command = CommandBuilder.New("backup", "Takes and looks at backups.", "kvctl backup list .");
        command.Add(Create(builder));
        command.Add(List(builder));
        command.Add(
            OnOne(builder, "show", "Shows what a backup holds: each range, and the moment that it is of.", ShowAsync));
        command.Add(
            OnOne(builder, "verify", "Reads all files of a backup and tells the first that is not what was written.",
                VerifyAsync));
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
        parsed.GetValue(keyFile) is { } path ? BackupKey.ReadFile(path) : null;

    private static Command Create(CommandBuilder builder)
    {
        var directory = Directory("Where backups are kept: it gets a folder of its own there");
        var keyspaces = new Option<string?>("--keyspaces")
        {
            Description = "Only these, separated by commas; default: all", HelpName = "NAMES",
        };
        var rate = new Option<int>("--rate")
        {
            Description = "Read at most N MiB a second; 0: as fast as it goes", HelpName = "N",
        };
        var keyFile = KeyFile();
        var command =
            CommandBuilder.New("create",
                "Saves all keys, and leases with their remaining time, while the cluster works, and prints the "
                + "backup's name. Each range is as it was at one moment. A backup that was stopped less than an hour "
                + "ago is gone on with.", "kvctl backup create backups");
        command.Add(directory);
        foreach (var option in (Option[])[keyspaces, rate, keyFile]) command.Add(option);
        command.Validators.Add(result =>
        {
            if (result.GetValue(rate) < 0) result.AddError("--rate must not be negative");
        });
        return builder.Runs(command, (parsed, context, token) => CreateAsync(
            new CreateOptions(parsed.GetValue(directory)!,
                parsed.GetValue(keyspaces)?.Split(',', StringSplitOptions.TrimEntries),
                (long)parsed.GetValue(rate) << 20, ReadKey(parsed, keyFile)), context, token));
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
        var keep = new Option<int>("--keep")
        {
            Description = "How many whole backups stay: the newest", HelpName = "N", Required = true,
        };
        var command =
            CommandBuilder.New("prune",
                "Removes the oldest backups, and what was begun before them and never finished. Prints their names.",
                "kvctl backup create backups && kvctl backup prune backups --keep 7");
        command.Add(directory);
        command.Add(keep);
        command.Validators.Add(result =>
        {
            if (result.GetValue(keep) < 1) result.AddError("--keep must be at least 1");
        });
        return builder.Runs(command, (parsed, context, token) =>
            PruneAsync(parsed.GetValue(directory)!, parsed.GetValue(keep), context, token));
    }

    private static Command OnOne(CommandBuilder builder, string name, string does,
        Func<BackupFolder, byte[]?, CommandContext, CancellationToken, Task<ExitCode>> run)
    {
        var directory = Directory("A backup's own folder, or where backups are kept: then the newest one");
        var keyFile = KeyFile();
        var command = CommandBuilder.New(name, does, $"kvctl backup create backups && kvctl backup {name} backups");
        command.Add(directory);
        command.Add(keyFile);
        return builder.Runs(command, async (parsed, context, token) =>
        {
            using var storage = BackupStorage.At(parsed.GetValue(directory)!, context.Console);
            var folder = await BackupFolder.FindAsync(storage, token).ConfigureAwait(false);
            return await run(folder, ReadKey(parsed, keyFile), context, token).ConfigureAwait(false);
        });
    }

    internal static async Task<ExitCode> CreateAsync(CreateOptions options, CommandContext context,
        CancellationToken cancellationToken)
    {
        Waiting.Silenced = true;
        using var storage = BackupStorage.At(options.Directory, context.Console);
        await using var client = await context.ConnectAsync(cancellationToken).ConfigureAwait(false);
        var map = await client.Cluster.MapAsync(cancellationToken).ConfigureAwait(false);
        await using var start =
            await BackupStart.InAsync(storage, map, options.Keyspaces, options.Key, DateTimeOffset.UtcNow,
                cancellationToken).ConfigureAwait(false);
        var folder = start.Folder;
        if (start.Manifest.Files.Count > 0) context.Console.Error.WriteLine($"kvctl: going on with {folder.Path}");
        BackupManifest? done = null;
        try
        {
            done =
                await new BackupCreation(client, folder, start.Manifest, start.Key, TimeProvider.System).RunAsync(
                    options.BytesPerSecondMax, line => context.Console.Error.WriteLine($"kvctl: {line}"),
                    cancellationToken).ConfigureAwait(false);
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
        using var storage = BackupStorage.At(place, context.Console);
        var rows = new List<object?[]>();
        foreach (var folder in await BackupFolder.InAsync(storage, cancellationToken).ConfigureAwait(false))
            rows.Add(Row(folder, (await folder.ReadProgressAsync(cancellationToken).ConfigureAwait(false))?.Manifest
                ?? await folder.ReadManifestAsync(null, cancellationToken).ConfigureAwait(false)));
        context.Print(
            CommandResult.List(["backup", "state", "started", "finished", "keys", "bytes", "keyspaces"], rows));
        return ExitCode.Ok;
    }

    internal static async Task<ExitCode> PruneAsync(string place, int keep, CommandContext context,
        CancellationToken cancellationToken)
    {
        using var storage = BackupStorage.At(place, context.Console);
        var backups = await BackupFolder.InAsync(storage, cancellationToken).ConfigureAwait(false);
        var whole = new List<BackupFolder>();
        foreach (var folder in backups)
            if (await folder.IsWholeAsync(cancellationToken).ConfigureAwait(false)) whole.Add(folder);
        var first = whole.SkipLast(keep - 1).LastOrDefault();
        var old = backups.TakeWhile(folder => folder != first && first is not null).ToList();
        foreach (var folder in old) await folder.DeleteAsync(cancellationToken).ConfigureAwait(false);
        context.Print(
            new CommandResult
            {
                Columns = ["removed"], Rows = [.. old.Select(folder => new object?[] { folder.Name })], IsList = true,
                Text = Encoding.UTF8.GetBytes(string.Concat(old.Select(folder => folder.Name + "\n"))),
            });
        return ExitCode.Ok;
    }

    internal static async Task<ExitCode> ShowAsync(BackupFolder folder, byte[]? key, CommandContext context,
        CancellationToken cancellationToken)
    {
        var manifest = await folder.ReadManifestAsync(key, cancellationToken).ConfigureAwait(false);
        context.Print(CommandResult.List(["keyspace", "range", "at", "revision", "keys", "bytes"],
            manifest.Ranges.Select(range => new object?[]
        {
            range.Keyspace, range.Range, Show(range.At), range.Revision, Sum(range, file => file.Keys),
            Sum(range, file => file.Bytes),
        })));
        return ExitCode.Ok;

        long Sum(BackupRange range, Func<BackupFile, long> count) =>
            manifest.Files.Where(file => file.Range == range.Range).Sum(count);
    }

    internal static async Task<ExitCode> VerifyAsync(BackupFolder folder, byte[]? key, CommandContext context,
        CancellationToken cancellationToken)
    {
        var manifest = await folder.ReadManifestAsync(key, cancellationToken).ConfigureAwait(false);
        var files = new BackupFileReader(folder, null);
        foreach (var file in manifest.Files) await files.CheckAsync(file, cancellationToken).ConfigureAwait(false);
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
        Show(manifest.Started), manifest.Finished is { } at ? Show(at) : "-", manifest.Keys, manifest.Bytes,
        string.Join(',', manifest.Keyspaces),
    ];

    private static string Show(DateTimeOffset time) =>
        time.UtcDateTime.ToString("yyyy-MM-dd'T'HH:mm:ss'Z'", CultureInfo.InvariantCulture);
}
