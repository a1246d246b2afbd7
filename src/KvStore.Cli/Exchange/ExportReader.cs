using KvStore.Client;
using KvStore.Client.History;

namespace KvStore.Cli.Exchange;

/// <summary>Reads the keys of an export from one snapshot.</summary>
internal sealed class ExportReader(IKvClient client, TextWriter warnings)
{
    /// <summary>
    /// The TTL of the export's retention hold, which keeps the snapshot from being compacted. If the export is killed,
    /// the hold expires after this time.
    /// </summary>
    public static readonly TimeSpan HoldTimeToLive = TimeSpan.FromMinutes(1);

    /// <param name="scope">The keys to read.</param>
    /// <param name="write">Receives each key with the name of its keyspace.</param>
    /// <param name="cancellationToken">Cancels the export.</param>
    public async Task ReadAsync(KvSnapshotScope scope, Action<string, KvEntry> write,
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
