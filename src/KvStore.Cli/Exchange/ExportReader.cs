using System.Security.Cryptography;
using KvStore.Client;
using KvStore.Client.History;

namespace KvStore.Cli.Exchange;

/// <summary>Reads the keys of an export, from one snapshot if the cluster version permits it.</summary>
internal sealed class ExportReader(IKvClient client, TextWriter warnings)
{
    private const int SnapshotsClusterVersion = 3;

    /// <summary>The time for which the cluster retains history for an export that was killed.</summary>
    private static readonly TimeSpan HoldTimeToLive = TimeSpan.FromMinutes(1);

    /// <param name="scope">The keys to read.</param>
    /// <param name="map">The cluster map.</param>
    /// <param name="write">Receives each key with the name of its keyspace.</param>
    /// <param name="cancellationToken">Cancels the export.</param>
    public async Task ReadAsync(KvSnapshotScope scope, KvClusterMap map, Action<string, KvEntry> write,
        CancellationToken cancellationToken)
    {
        if (map.ClusterVersion >= SnapshotsClusterVersion)
        {
            await ReadSnapshotAsync(scope, write, cancellationToken).ConfigureAwait(false);
            return;
        }
        foreach (var name in scope.Keyspaces)
        {
            var entries = client.Keyspace(name).ScanAsync(scope.Keys, cancellationToken);
            await foreach (var entry in entries.ConfigureAwait(false)) write(name, entry);
        }
    }

    private async Task ReadSnapshotAsync(KvSnapshotScope scope, Action<string, KvEntry> write,
        CancellationToken cancellationToken)
    {
        var history = client.Cluster.History;
        var id = BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(sizeof(ulong)));
        var hold = await KvSnapshotHold.PlaceAsync(history, scope, id, HoldTimeToLive, TimeProvider.System,
            message => warnings.WriteLine($"kvctl: {message}"), cancellationToken).ConfigureAwait(false);
        try
        {
            foreach (var range in await history.SnapshotAsync(scope, cancellationToken).ConfigureAwait(false))
            {
                var entries = history.ScanAsync(range, scope.Keys, cancellationToken);
                await foreach (var entry in entries.ConfigureAwait(false)) write(range.Range.Keyspace, entry);
            }
        }
        catch (KvCompactedException e)
        {
            throw new KvCompactedException(
                $"the export is incomplete, because the cluster no longer has its snapshot ({e.Message}). Run it again "
                + "without pausing it, or raise BackupHistoryMebibytesMax.", inner: e);
        }
        finally
        {
            await hold.ReleaseAsync().ConfigureAwait(false);
        }
    }
}
