using System.Globalization;
using Google.Protobuf;
using KvStore.Client;
using KvStore.Client.Migration;
using KvStore.Etcd.V3;

namespace KvStore.Cli.Etcd;

/// <summary>
/// Brings a keyspace up to date with etcd: it copies the keys of the base revision, and then replays every later
/// revision. The position is stored in the cluster, so any process can resume.
/// </summary>
internal sealed class Replication(EtcdSource source, KvMigrations migrations, MigrationReporter reporter)
{
    private const int KeysPerPage = 10_000, ConcurrentReads = 64;

    /// <summary>
    /// The maximum number of revisions that can be read from a live etcd without harmful stalls. Each time etcd sends
    /// 1,000 revisions to a watch, it blocks its writes while it decodes all remaining revisions. A client cannot
    /// shorten these stalls by requesting fewer revisions, because a watch has no end revision.
    /// </summary>
    private const int HarmlessRevisionsMax = 20_000;

    private static readonly TimeSpan LagInterval = TimeSpan.FromSeconds(1);

    private readonly SourceHistory _history = new(source);

    /// <summary>Returns the keyspace's migration from this etcd, and begins one if there is none.</summary>
    public async Task<KvMigrationStatus> BeginOrResumeAsync(string keyspace, HistoryToCopy history,
        CancellationToken cancellationToken)
    {
        var status = await migrations.DescribeAsync(keyspace, cancellationToken);
        var head = await source.HeadAsync(cancellationToken);
        var name = head.ClusterId.ToString("x", CultureInfo.InvariantCulture);
        if (status.IsCompleted && status.Source == name && status.Keys > 0) return status;
        if (status.Id == 0 || status.IsCompleted)
        {
            var baseRevision = history == HistoryToCopy.None
                ? head.Revision : await _history.OldestRevisionAsync(cancellationToken);
            if (history == HistoryToCopy.AllIfShort && head.Revision - baseRevision > HarmlessRevisionsMax)
                throw new CommandException(ExitCode.Error, $"etcd has {head.Revision - baseRevision} revisions of "
                    + $"history, and reading more than {HarmlessRevisionsMax} stalls its writes. Compact etcd first, "
                    + "or pass --skip-history. If etcd serves no clients, pass --full-history.");
            status = await migrations.BeginAsync(keyspace, name, (ulong)baseRevision, cancellationToken);
        }
        if (status.Source != name)
            throw new CommandException(ExitCode.Error, $"keyspace '{keyspace}' is being migrated from the etcd cluster "
                + $"{status.Source}, but --from names the cluster {name}. Correct --from, or discard that migration "
                + "with --abandon.");
        // Fail if the keyspace is ahead of etcd. Another process that runs the same migration cannot cause a false
        // alarm, because the keyspace's status was read before etcd's revision.
        if (status.Revision > (ulong)head.Revision)
            throw new CommandException(ExitCode.Error, $"etcd is at revision {head.Revision}, but the keyspace already "
                + $"has revision {status.Revision}, so etcd was probably restored from a snapshot. Discard the "
                + "migration with --abandon, and start it again.");
        return status;
    }

    /// <summary>Loads everything that was written before the call.</summary>
    public async Task<KvMigrationStatus> CatchUpAsync(KvMigrationStatus status, CancellationToken cancellationToken)
    {
        status = await CopyBaseAsync(status, cancellationToken);
        var head = await source.HeadAsync(cancellationToken);
        return await ReplayAsync(status, (ulong)head.Revision, cancellationToken);
    }

    /// <summary>Loads new writes until another process completes the migration.</summary>
    public async Task<KvMigrationStatus> FollowAsync(KvMigrationStatus status, CancellationToken cancellationToken)
    {
        status = await CatchUpAsync(status, cancellationToken);
        reporter.WriteLine($"caught up at revision {status.Revision}; following etcd until the cut-over");
        while (!status.IsCompleted)
        {
            try
            {
                status = await RefreshAsync(status, cancellationToken);
                status = await ReplayAsync(status, ulong.MaxValue, cancellationToken);
            }
            catch (Exception e) when (e is KvException { IsTransient: true }
                or CommandException { Code: ExitCode.Unavailable })
            {
                reporter.WriteLine($"warning: {e.Message.TrimEnd('.')}; trying again");
                await Ambient.Delay(LagInterval, cancellationToken);
            }
        }
        return status;
    }

    /// <summary>Loads the revisions up to <paramref name="until"/>, and possibly some later ones.</summary>
    public async Task<KvMigrationStatus> ReplayAsync(KvMigrationStatus status, ulong until,
        CancellationToken cancellationToken)
    {
        if (status.Revision >= until || status.IsCompleted) return status;
        var loader = new KvMigrationLoader(migrations, status);
        var received = status.Revision;
        var (measuredAt, currentAt) = (Ambient.Time.GetTimestamp(), Ambient.Time.GetTimestamp());
        var request = new WatchCreateRequest { StartRevision = (long)received + 1 };
        await foreach (var response in _history.ReadAsync(request, cancellationToken))
        {
            if (response.CompactRevision > 0) throw Compacted(received + 1);
            foreach (var change in response.Events)
                await loader.AddAsync(change.Kv.ToEntry(), cancellationToken);
            if (response.Events is [.., var last])
                (received, currentAt) =
                    ((ulong)last.Kv.ModRevision - (response.Fragment ? 1UL : 0), Ambient.Time.GetTimestamp());
            if (ReferenceEquals(response, SourceHistory.Idle) || received >= until)
                await loader.FlushAsync(received, cancellationToken);
            if (received >= until || loader.Status.IsCompleted) break;
            if (Ambient.Time.GetElapsedTime(measuredAt) < LagInterval) continue;

            status = await RefreshAsync(status, cancellationToken);
            if (status.IsCompleted) return status;
            var head = (ulong)(await source.HeadAsync(cancellationToken)).Revision;
            reporter.Progress($"revision {status.Revision} of {head}, lag {(long)(head - status.Revision)} revisions, "
                + $"{status.Keys} keys");
            measuredAt = Ambient.Time.GetTimestamp();
            if (head <= received) currentAt = measuredAt;
            else if (Ambient.Time.GetElapsedTime(currentAt) > source.Timeout + 2 * LagInterval)
                throw _history.Interrupted($"it did not deliver revision {received + 1}");
        }
        return loader.Status;
    }

    /// <summary>
    /// Copies the keys of the base revision. A range stores records in revision order, so the keys are listed and
    /// sorted first.
    /// </summary>
    private async Task<KvMigrationStatus> CopyBaseAsync(KvMigrationStatus status, CancellationToken cancellationToken)
    {
        if (status.Revision >= status.BaseRevision) return status;
        var (loader, revision) = (new KvMigrationLoader(migrations, status), (long)status.BaseRevision);
        try
        {
            var keys = await ListAsync(revision, (long)status.Revision, cancellationToken);
            var copied = 0;
            foreach (var chunk in keys.OrderBy(each => each.Modified).Select(each => each.Key).Chunk(ConcurrentReads))
            {
                reporter.Progress($"copying revision {revision}: {copied} of {keys.Count} keys");
                foreach (var record in await source.GetAsync(chunk, revision, cancellationToken))
                    await loader.AddAsync(record.ToEntry(), cancellationToken);
                copied += chunk.Length;
            }
        }
        catch (SourceCompactedException)
        {
            throw Compacted(status.BaseRevision);
        }
        await loader.FlushAsync(status.BaseRevision, cancellationToken);
        return loader.Status;
    }

    /// <summary>
    /// Lists, in key order, the keys that exist at <paramref name="revision"/> and were last modified after
    /// <paramref name="modifiedAfter"/>.
    /// </summary>
    private async Task<List<(ByteString Key, long Modified)>> ListAsync(long revision, long modifiedAfter,
        CancellationToken cancellationToken)
    {
        var keys = new List<(ByteString, long)>();
        var request = new RangeRequest
        {
            Key = EtcdSource.Unbounded, RangeEnd = EtcdSource.Unbounded, Revision = revision, KeysOnly = true,
            Limit = KeysPerPage,
        };
        while (true)
        {
            var page = await source.RangeAsync(request, cancellationToken);
            keys.AddRange(page.Kvs.Where(kv => kv.ModRevision > modifiedAfter).Select(kv => (kv.Key, kv.ModRevision)));
            if (!page.More) return keys;
            request.Key = EtcdSource.KeyAfter(page.Kvs[^1].Key.Span);
            reporter.Progress($"listing revision {revision}: {keys.Count} keys");
        }
    }

    private async Task<KvMigrationStatus> RefreshAsync(KvMigrationStatus status, CancellationToken cancellationToken)
    {
        var now = await migrations.DescribeAsync(status.Keyspace, cancellationToken);
        return now.Id == status.Id
            ? now : throw new CommandException(ExitCode.Error, "the migration has been abandoned");
    }

    private static CommandException Compacted(ulong revision) => new(ExitCode.Error,
        $"etcd has compacted revision {revision}, which the migration still needs. Discard the migration with "
        + "--abandon and start it again. If this happens repeatedly, pause the compaction of etcd or use "
        + "--skip-history.");
}
