using System.CommandLine;
using KvStore.Cli.Etcd;
using KvStore.Cli.Output;
using KvStore.Etcd.Snapshots;

namespace KvStore.Cli.Commands;

/// <summary><c>etcd restore</c>, which loads a snapshot file of etcd into a keyspace.</summary>
internal static class EtcdRestoreCommand
{
    private const ulong BumpMax = 1_000_000_000_000_000_000;

    private const string Does = """
        Loads an etcd snapshot into an empty keyspace with its revisions, history, leases, users and roles. Default keyspace: etcd.

        The whole file is verified first. The keyspace is closed to clients while it is loaded. Repeating an interrupted command resumes it, and `kvctl etcd migrate --abandon` discards it.
        """;

    public static Command Build(CommandBuilder builder)
    {
        var path = new Argument<string>("FILE")
        {
            Description = "A file from `etcdctl snapshot save`, or member/snap/db of a stopped etcd",
        };
        var skipUsers = new Option<bool>("--skip-users")
        {
            Description = "Do not load the snapshot's users and roles, which would replace those of the keyspace",
        };
        var bump = new Option<ulong>("--bump-revision")
        {
            Description = "Raise the revision by this number, which must exceed the writes since the snapshot",
            HelpName = "N",
        };
        var markCompacted = new Option<bool>("--mark-compacted")
        {
            Description = "Compact the history at the raised revision, so that clients with older watches list again",
        };
        var command = CommandBuilder.New("restore", Does,
            "kvctl etcd restore snapshot.db --bump-revision 1000000000 --mark-compacted");
        command.Add(path);
        command.Add(skipUsers);
        command.Add(bump);
        command.Add(markCompacted);
        return builder.Runs(command, (parsed, context, token) => RunAsync(parsed.GetRequiredValue(path),
            EtcdCommand.KeyspaceOf(parsed, context), parsed.GetValue(skipUsers),
            CheckBump(parsed.GetValue(bump), parsed.GetValue(markCompacted)), context, token));
    }

    /// <summary>
    /// Validates the revision bump. As in etcdutl, --bump-revision and --mark-compacted must be given together, because
    /// neither option alone would stop a client from resuming an old watch.
    /// </summary>
    private static ulong CheckBump(ulong bump, bool marksCompacted) =>
        (bump > 0) != marksCompacted
            ? throw new CommandException(ExitCode.Usage,
                "a --bump-revision above 0 and --mark-compacted must be given together")
        : bump > BumpMax ? throw new CommandException(ExitCode.Usage, $"--bump-revision must be at most {BumpMax}")
        : bump;

    private static async Task<ExitCode> RunAsync(string path, string keyspace, bool skipsUsers, ulong bump,
        CommandContext context, CancellationToken token)
    {
        context.Console.ReportsProgress = true;
        using var reporter = new MigrationReporter(context.Console);
        await using var stream = Open(path);
        try
        {
            var file = new SnapshotFile(stream, token);
            if (!file.HasChecksum)
                reporter.WriteLine($"warning: '{path}' has no checksum, so only its structure was verified");
            await using var client = await context.ConnectAsync(token);
            var saved = file.Content.Accounts;
            var loaded = skipsUsers ? SnapshotAccounts.None : saved;
            var status = await new SnapshotRestore(file, loaded, client, reporter, bump).RunAsync(keyspace, token);
            if (skipsUsers && !saved.IsEmpty)
                reporter.WriteLine($"warning: the snapshot's {saved.Users.Count} users and {saved.Roles.Count} roles "
                    + "were not loaded, so their permissions do not protect the keyspace");
            context.Print(CommandOutput.One(("keyspace", keyspace), ("revision", status.Revision),
                ("keys", status.Keys), ("leases", (long)file.Content.Leases.Count),
                ("users", (long)loaded.Users.Count), ("roles", (long)loaded.Roles.Count)));
            return ExitCode.Ok;
        }
        catch (InvalidDataException e)
        {
            throw new CommandException(ExitCode.Error, $"'{path}' {e.Message}");
        }
    }

    private static FileStream Open(string path)
    {
        FileStream stream;
        try
        {
            // A running etcd locks its database, which makes this call fail.
            stream = File.OpenRead(path);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or ArgumentException)
        {
            throw new CommandException(ExitCode.Usage, $"'{path}' cannot be read: {e.Message}");
        }
        if (stream.CanSeek) return stream;
        stream.Dispose();
        throw new CommandException(ExitCode.Usage, $"'{path}' is a pipe. Save the snapshot to a file first.");
    }
}
