using KvStore.Client;
using KvStore.Client.History;

namespace KvStore.Backup.Clusters;

/// <summary>
/// Tracks which keyspaces of a cluster map have been dropped since, so that a long read can continue without them. A
/// drop waits for no snapshot, and calls select keyspaces by a name that a new keyspace may reuse. Thread-safe.
/// </summary>
internal sealed class KeyspaceDrops
{
    private readonly IBackupCluster _cluster;
    private readonly KvClusterMap _first;
    private readonly Lock _gate = new();
    private volatile KvClusterMap _newest;

    public KeyspaceDrops(IBackupCluster cluster, KvClusterMap map) => (_cluster, _first, _newest) = (cluster, map, map);

    /// <summary>Whether the keyspace that had this name in the first map is known to have been dropped.</summary>
    public bool Contains(string keyspace) => LiveId(_first, keyspace) != LiveId(_newest, keyspace);

    /// <summary>Learns of new drops, which may explain a failure.</summary>
    public async Task RefreshAsync(KvException? failure, CancellationToken cancellationToken)
    {
        if (_first.DroppedKeyspaces.Count == 0 && _first.Keyspaces.All(keyspace => keyspace.Created is null)) return;
        var map = await ClusterMapRetry.AfterAsync(failure, _cluster, cancellationToken).ConfigureAwait(false);
        lock (_gate)
            if (map.Revision > _newest.Revision) _newest = map;
    }

    /// <summary>Runs a step that needs one keyspace. Returns false if a drop has prevented it.</summary>
    public Task<bool> TryAsync(string keyspace, Func<Task> step, CancellationToken cancellationToken) =>
        TryAsync(() => Contains(keyspace), step, cancellationToken);

    /// <summary>Runs a step that needs one group, unless the group has been retired with its keyspace.</summary>
    public Task<bool> TryAsync(ulong group, Func<Task> step, CancellationToken cancellationToken) =>
        TryAsync(() => !GroupOutages.DataGroups(_newest).Contains(group), step, cancellationToken);

    /// <summary>
    /// Makes a call for those of the keyspaces whose names are in use, and repeats it if a drop makes it fail.
    /// </summary>
    public async Task CallAsync(IReadOnlyList<string> keyspaces, Func<KvSnapshotScope, Task> call,
        CancellationToken cancellationToken)
    {
        for (var isDone = false; !isDone;)
        {
            var map = _newest;
            var live = keyspaces.Where(name => LiveId(map, name) is not null || LiveId(_first, name) is null).ToList();
            isDone = live.Count == 0
                || await TryAsync(() => live.Exists(name => LiveId(map, name) != LiveId(_newest, name)),
                    () => call(new KvSnapshotScope(live, KvRange.All) { IsBackup = true }), cancellationToken)
                    .ConfigureAwait(false);
        }
    }

    /// <summary>Places a snapshot hold that can be renewed and released after some keyspaces are gone.</summary>
    public Task<KvSnapshotHold> HoldAsync(IReadOnlyList<string> keyspaces, ulong id, TimeSpan timeToLive,
        TimeProvider time, Action<string> warn, CancellationToken cancellationToken) =>
        KvSnapshotHold.PlaceAsync((duration, token) =>
                CallAsync(keyspaces, scope => _cluster.History.HoldSnapshotAsync(scope, id, duration, token), token),
            timeToLive, time, warn, cancellationToken);

    private static ulong? LiveId(KvClusterMap map, string name) =>
        map.Keyspaces.FirstOrDefault(keyspace => keyspace.Name == name && !keyspace.IsDropping)?.Id;

    private async Task<bool> TryAsync(Func<bool> isGone, Func<Task> step, CancellationToken cancellationToken)
    {
        if (isGone()) return false;
        try
        {
            await step().ConfigureAwait(false);
            return true;
        }
        catch (KvException e)
        {
            if (!isGone()) await RefreshAsync(e, cancellationToken).ConfigureAwait(false);
            if (!isGone()) throw;
            return false;
        }
    }
}
