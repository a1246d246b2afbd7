using KvStore.Client;
using KvStore.Client.Migration;
using KvStore.Etcd.Snapshots;

namespace KvStore.Cli.Etcd;

/// <summary>
/// Loads a snapshot file as a migration. The migration's source name contains the file's hash and the revision bump, so
/// an interrupted restore can be resumed only with the same file and bump.
/// </summary>
/// <param name="accounts">The users and roles to load. If there are none, the keyspace keeps its own.</param>
/// <param name="bump">Raises the revision by this number. Unless it is 0, all older revisions are compacted.</param>
internal sealed class SnapshotRestore(SnapshotFile file, SnapshotAccounts accounts, KvClient client,
    MigrationReporter reporter, ulong bump)
{
    private readonly SnapshotContent _content = file.Content;
    private readonly KvMigrations _migrations = client.Cluster.Migrations;
    private readonly string _source = SourceOf(file, bump);
    private readonly ulong _revision = (ulong)file.Content.Revision + bump;

    internal static string SourceOf(SnapshotFile file, ulong bump = 0) =>
        $"snapshot-{file.Hash[..32]}{(bump == 0 ? "" : $"-bumped-by-{bump}")}";

    public async Task<KvMigrationStatus> RunAsync(string keyspace, CancellationToken cancellationToken)
    {
        var status = await _migrations.DescribeAsync(keyspace, cancellationToken);
        if (status.IsCompleted && status.Source == _source && status.Keys > 0)
        {
            reporter.WriteLine($"this file has already been restored into keyspace '{keyspace}', so nothing was "
                + "changed; later writes have not been undone");
            return status;
        }
        var oldest = bump > 0 ? _revision : (ulong)Math.Max(_content.Compaction, 1);
        status = await _migrations.BeginAsync(keyspace, _source, oldest, cancellationToken);
        if (status.Source != _source)
            throw new CommandException(ExitCode.Error, $"keyspace '{keyspace}' is being loaded from another source, "
                + $"{status.Source}. Finish that first, or discard it with 'kvctl etcd migrate --abandon'.");
        try
        {
            // The users come first, because a backup can read even a closed keyspace.
            if (!accounts.IsEmpty) await LoadAccountsAsync(keyspace, cancellationToken);
            status = await LoadAsync(status, cancellationToken);
            return await _migrations.CompleteAsync(status,
                _content.Leases.ToDictionary(lease => new KvLeaseId((ulong)lease.Id), lease => lease.Ttl),
                HasBaseWrites(status.BaseRevision), cancellationToken);
        }
        catch (Exception e) when (e is KvInvalidArgumentException or KvPreconditionFailedException)
        {
            // Abandon the restore, because a retry would fail at the same point.
            await _migrations.AbandonAsync(status, cancellationToken);
            throw new CommandException(ExitCode.Error,
                $"{e.Message.TrimEnd('.')}. The restore has been abandoned, and its keys have been discarded.");
        }
        catch (Exception e) when (e is KvException or OperationCanceledException or IOException or InvalidDataException)
        {
            reporter.WriteLine("the keyspace stays closed; repeat the command to resume the restore, or discard it "
                + "with 'kvctl etcd migrate --abandon'");
            throw;
        }
    }

    /// <summary>
    /// Whether a watch can start at the oldest revision. A deletion at that revision cannot be loaded, because the
    /// compaction has removed its key, so the watch would miss it.
    /// </summary>
    private bool HasBaseWrites(ulong revision) => _content.Records
        .SkipWhile(record => (ulong)record.ModRevision < revision)
        .TakeWhile(record => (ulong)record.ModRevision == revision)
        .Select(record => record.Version).DefaultIfEmpty().All(version => version > 0);

    private async Task LoadAccountsAsync(string keyspace, CancellationToken cancellationToken)
    {
        try
        {
            await client.Users.ImportEtcdAuthAsync(accounts.ToImport(keyspace), cancellationToken);
        }
        catch (KvException e) when (!e.IsTransient)
        {
            throw new CommandException(ExitCode.Error, "the snapshot's users and roles were refused: "
                + $"{e.Message.TrimEnd('.')}. The keyspace stays closed. Correct the cause and repeat the command, "
                + "repeat it with --skip-users, or discard the restore with 'kvctl etcd migrate --abandon'.");
        }
    }

    private async Task<KvMigrationStatus> LoadAsync(KvMigrationStatus status, CancellationToken cancellationToken)
    {
        var (loader, shown) = (new KvMigrationLoader(_migrations, status), status);
        foreach (var record in _content.Records.Where(each => (ulong)each.ModRevision > status.Revision))
        {
            await loader.AddAsync(record.ToEntry(), cancellationToken);
            if (ReferenceEquals(shown, loader.Status)) continue;
            shown = loader.Status;
            reporter.Progress($"loaded revision {shown.Revision} of {_content.Revision}: {shown.Keys} keys");
        }
        await loader.FlushAsync(_revision, cancellationToken);
        return loader.Status;
    }
}
