using System.CommandLine;
using KvStore.Cli.Etcd;
using KvStore.Client;
using KvStore.Client.Migration;
using KvStore.Cli.Output;

namespace KvStore.Cli.Commands;

/// <summary><c>etcd migrate</c>, which moves the data of a running etcd cluster into a keyspace.</summary>
internal sealed class MigrateCommand
{
    private const string Does = """
        Copies a running etcd cluster into an empty keyspace with its revisions, versions and leases, then follows its changes and shows the lag. The keyspace is closed to clients until the cut-over. Default keyspace: etcd.

        Start with `kvctl etcd migrate --from URLS`. When the lag is small, stop the clients of etcd and run the same command with --cut-over. Repeating an interrupted command resumes it. etcd is only read.
        """;

    private readonly SourceOptions _source = new();
    private readonly Option<bool> _once = Flag("--once", "Exit after catching up instead of following etcd");
    private readonly Option<bool> _verify =
        Flag("--verify", "Catch up, compare every key on both sides, and exit. Exit code 4 means that they differ");
    private readonly Option<bool> _cutOver = Flag("--cut-over",
        "Catch up, verify, and open the keyspace to clients. Refuses while a client writes to etcd");
    private readonly Option<bool> _status = Flag("--status", "Only print the state of the keyspace's migration");
    private readonly Option<bool> _abandon =
        Flag("--abandon", "Discard the copied keys, and open the empty keyspace to clients");
    private readonly Option<bool> _skipHistory = Flag("--skip-history",
        "Begin at etcd's current revision instead of its oldest. Watches from earlier revisions cannot resume");
    private readonly Option<bool> _fullHistory =
        Flag("--full-history", "Copy even a long history, although that stalls the writes of etcd");
    private readonly Option<bool> _skipVerify =
        Flag("--skip-verify", "With --cut-over: compare only the number of keys, for example after --verify");
    private readonly Option<bool> _unprotected = Flag("--unprotected",
        "Copy an etcd that has users or client certificates even if the keyspace lacks that protection");

    private readonly Option<string?> _quietFor = new("--quiet-for")
    {
        Description = "With --cut-over: how long etcd must be without a write; default: 10s", HelpName = "TIME",
    };

    private Option<bool>[] Modes => [_once, _verify, _cutOver, _status, _abandon];
    private Option<bool>[] Histories => [_skipHistory, _fullHistory];

    public static Command Build(CommandBuilder builder)
    {
        var migrate = new MigrateCommand();
        var command = CommandBuilder.New("migrate", Does, "kvctl etcd migrate --status");
        migrate._source.AddTo(command);
        foreach (var option in (Option[])[.. migrate.Modes, .. migrate.Histories, migrate._skipVerify])
            command.Add(option);
        command.Add(migrate._quietFor);
        command.Add(migrate._unprotected);
        return builder.Runs(command, migrate.RunAsync);
    }

    private static Option<bool> Flag(string name, string description) => new(name) { Description = description };

    private async Task<ExitCode> RunAsync(ParseResult parsed, CommandContext context, CancellationToken token)
    {
        foreach (var alternatives in (Option<bool>[][])[Modes, Histories])
        {
            if (alternatives.Where(parsed.GetValue).ToList() is [var one, var other, ..])
                throw new CommandException(ExitCode.Usage, $"{one.Name} and {other.Name} cannot be combined");
        }
        if (!parsed.GetValue(_cutOver) && (parsed.GetValue(_skipVerify) || parsed.GetValue(_quietFor) is not null))
            throw new CommandException(ExitCode.Usage, "--skip-verify and --quiet-for require --cut-over");
        var quietPeriod = Durations.Parse(parsed.GetValue(_quietFor) ?? "10s", _quietFor.Name, TimeSpan.FromHours(1));
        var keyspace = EtcdCommand.KeyspaceOf(parsed, context);
        using var source = parsed.GetValue(_status) || parsed.GetValue(_abandon) ? null : _source.Open(parsed, context);
        await using var client = await context.ConnectAsync(token);
        var migrations = client.Cluster.Migrations;
        KvMigrationStatus status;
        if (source is null)
        {
            status = await migrations.DescribeAsync(keyspace, token);
            if (parsed.GetValue(_abandon)) status = await migrations.AbandonAsync(status, token);
        }
        else
        {
            status = await MigrateAsync(parsed, context, source, client.Cluster, keyspace, quietPeriod, token);
        }
        context.Print(CommandOutput.One(("keyspace", keyspace), ("state", StateOf(status)),
            ("source", status.Id == 0 ? null : status.Source), ("revision", status.Id == 0 ? null : status.Revision),
            ("keys", status.Keys)));
        return ExitCode.Ok;
    }

    private async Task<KvMigrationStatus> MigrateAsync(ParseResult parsed, CommandContext context, EtcdSource source,
        KvCluster cluster, string keyspace, TimeSpan quietPeriod, CancellationToken token)
    {
        context.Console.ReportsProgress = true;
        using var reporter = new MigrationReporter(context.Console);
        var replication = new Replication(source, cluster.Migrations, reporter);
        var verification = new Verification(source, cluster, reporter, context.Show);
        var history = parsed.GetValue(_skipHistory) ? HistoryToCopy.None
            : parsed.GetValue(_fullHistory) ? HistoryToCopy.All : HistoryToCopy.AllIfShort;
        if (!parsed.GetValue(_unprotected)) await RequireProtectionAsync(source, cluster.Migrations, keyspace, token);
        var status = await replication.BeginOrResumeAsync(keyspace, history, token);
        if (status.IsCompleted)
        {
            var done = $"the migration was already completed at revision {status.Revision}";
            if (parsed.GetValue(_verify))
                throw new CommandException(ExitCode.Error, $"{done}, so the two sides can no longer be compared");
            reporter.WriteLine($"{done}; later writes to etcd are not copied");
            return status;
        }
        try
        {
            if (parsed.GetValue(_cutOver))
                return await new CutOver(source, cluster.Migrations, replication, reporter, quietPeriod, context.Show)
                    .RunAsync(status,
                        parsed.GetValue(_skipVerify) ? verification.CompareCountsAsync : verification.CompareAllAsync,
                        token);
            if (!parsed.GetValue(_once) && !parsed.GetValue(_verify))
                return await replication.FollowAsync(status, token);
            status = await replication.CatchUpAsync(status, token);
            if (parsed.GetValue(_verify)) await verification.CompareAllAsync(status, token);
            return status;
        }
        catch (SourceCompactedException)
        {
            throw new CommandException(ExitCode.Error, "etcd has compacted the revision that was being compared. "
                + "Repeat the command, and keep the migration following etcd meanwhile.");
        }
        catch (OperationCanceledException) when (token.IsCancellationRequested)
        {
            reporter.WriteLine("repeat the command to resume the migration, or discard it with --abandon");
            throw;
        }
    }

    /// <summary>etcd's users cannot be copied, because its API does not reveal their password hashes.</summary>
    private static async Task RequireProtectionAsync(EtcdSource source, KvMigrations migrations, string keyspace,
        CancellationToken token)
    {
        var needed = await source.ProtectionAsync(token);
        if (needed == KvKeyspaceProtection.None) return;
        if ((await migrations.DescribeAsync(keyspace, token)).Protection >= needed) return;

        var problem = needed == KvKeyspaceProtection.Users
            ? $"etcd has users, but any client could read or back up the copy in keyspace '{keyspace}'. First set Tls "
                + "= required on all nodes, and create users with 'kvctl user init' or 'etcdctl auth enable'"
            : $"etcd takes client certificates, but any client could read the copy in keyspace '{keyspace}'. Set Tls = "
                + "required on all nodes first";
        throw new CommandException(ExitCode.Error,
            $"{problem}. For an unprotected copy, pass --unprotected. See the upgrade steps of 0.10.0.");
    }

    private static string StateOf(KvMigrationStatus status) =>
        status.Id == 0 ? "none"
        : status.IsCompleted ? "completed"
        : status.Revision < status.BaseRevision ? "copying" : "following";
}
