using KvStore.Client;
using KvStore.Client.History;
using KvStore.Shared.Versions;

namespace KvStore.Cli.Exchange;

/// <summary>Reads the keys of an export, from one snapshot if the cluster version permits it.</summary>
internal sealed class ExportReader(IKvClient client, TextWriter warnings)
{
    /// <summary>
    /// The TTL of the export's retention hold, which keeps the snapshot from being compacted. If the export is killed,
    /// the hold expires after this time.
    /// </summary>
    public static readonly TimeSpan HoldTimeToLive = TimeSpan.FromMinutes(1);

    /// <summary>Asks the nodes of a map for the cluster version.</summary>
    public Func<KvClusterMap, CancellationToken, Task<KvVersionSurvey>> SurveyVersion { get; init; } =
        (map, cancellationToken) => KvVersionSurvey.TakeAsync(client, map, cancellationToken);

    /// <param name="scope">The keys to read.</param>
    /// <param name="map">The cluster map.</param>
    /// <param name="write">Receives each key with the name of its keyspace.</param>
    /// <param name="cancellationToken">Cancels the export.</param>
    public async Task ReadAsync(KvSnapshotScope scope, KvClusterMap map, Action<string, KvEntry> write,
        CancellationToken cancellationToken)
    {
        if (ClusterFeature.Snapshots.IsEnabledAt(map.ClusterVersion)
            || (await SurveyVersion(map, cancellationToken)).HasSnapshots)
        {
            await ReadSnapshotAsync(scope, write, cancellationToken);
            return;
        }
        foreach (var name in scope.Keyspaces)
        {
            var entries = client.Keyspace(name).ScanAsync(scope.Keys, cancellationToken);
            await foreach (var entry in entries) write(name, entry);
        }
        var after = await SurveyVersion(map, cancellationToken);
        if (after.HasSnapshots)
            throw new KvPreconditionFailedException(
                $"the cluster was upgraded to version {after.Version} during the export, which may therefore contain "
                + "parts of transactions. Run it again.");
        if (!after.IsComplete)
            await warnings.WriteLineAsync(
                $"kvctl: not every node has confirmed cluster version {after.Version}. If the cluster has just been "
                + "upgraded, the export may contain parts of transactions.");
    }

    private async Task ReadSnapshotAsync(KvSnapshotScope scope, Action<string, KvEntry> write,
        CancellationToken cancellationToken)
    {
        var history = client.Cluster.History;
        var id = Ambient.NewId();
        var hold = await KvSnapshotHold.PlaceAsync(history, scope, id, HoldTimeToLive, Ambient.Time,
            message => warnings.WriteLine($"kvctl: {message}"), cancellationToken);
        try
        {
            foreach (var range in await history.SnapshotAsync(scope, cancellationToken))
            {
                var entries = history.ScanAsync(range, scope.Keys, cancellationToken);
                await foreach (var entry in entries) write(range.Range.Keyspace, entry);
            }
        }
        catch (KvCompactedException e)
        {
            throw new KvCompactedException(
                $"the export is incomplete, because the cluster no longer has its snapshot ({e.Message}). Run it again "
                + "without pausing it, or raise BackupHistoryMebibytesMax and the memory of the nodes.", inner: e);
        }
        finally
        {
            await hold.ReleaseAsync();
        }
    }
}
