using KvStore.Backup.Clusters;
using KvStore.Backup.Files;
using KvStore.Backup.Progress;
using KvStore.Client;

namespace KvStore.Backup.Restores;

/// <summary>
/// Creates the keyspaces of the backup in the target cluster, with their spread prefixes, range boundaries, quotas and
/// placement policies. The ranges are split while they are empty, so that the keys are distributed over all groups from
/// the start. Every step is idempotent.
/// </summary>
internal sealed class KeyspaceRestorer(IKvClient client, RestoreTarget target, TimeProvider time, Notices notices)
{
    private const int SplitAttemptsMax = 10;

    private static readonly TimeSpan SplitPause = TimeSpan.FromMilliseconds(200);

    private readonly List<string> _refusedUniqueIndexes = [];

    /// <summary>Returns the keyspaces that a restore creates because the target lacks them.</summary>
    public static List<string> FindMissing(RestoreSource source, RestoreTarget target, KvClusterMap map) =>
    [
        .. Selected(source.Keyspaces, target).Select(keyspace => keyspace.Definition.Name)
            .Except(map.Ranges.Select(range => range.Keyspace)),
    ];

    /// <summary>
    /// Creates the missing keyspaces. Their quotas are not set yet, because the restored keys may exceed them.
    /// </summary>
    /// <returns>The cluster map from before these changes.</returns>
    public async Task<KvClusterMap> PrepareAsync(List<RestoredKeyspace> keyspaces, CancellationToken cancellationToken)
    {
        var map = await client.Cluster.CurrentMapAsync(cancellationToken).ConfigureAwait(false);
        foreach (var keyspace in Selected(keyspaces, target))
        {
            var (name, options) = (keyspace.Definition.Name, keyspace.Definition.ToOptions());
            var existing = map.Keyspaces.FirstOrDefault(other => other.Name == name);
            if (existing is { IsEtcd: false } && options.IsEtcd)
                notices.Warn($"the keyspace '{name}' was not created with --etcd, so the etcd API cannot serve it");
            if (existing is not null && existing.OwnLocks != options.OwnLocks)
                notices.Warn($"the keyspace '{name}' keeps its lock scope, which differs from the backup's");
            if (existing is not null && existing.Sharding != options.Sharding)
            {
                notices.Warn($"the keyspace '{name}' keeps its sharding mode, which differs from the backup's");
                continue;
            }
            if (existing is null)
            {
                notices.Inform($"creating the keyspace '{name}'");
                options = options with { QuotaBytes = null, IfNotExists = true };
                await client.Keyspaces.CreateAsync(name, options, cancellationToken).ConfigureAwait(false);
            }

            // Each call waits for all nodes, and a standby repeats this method after every change of a keyspace.
            var spread = existing?.SpreadPrefixes.Select(prefix => Convert.ToHexStringLower(prefix.Span)) ?? [];
            foreach (var prefix in keyspace.Definition.SpreadPrefixes?.Except(spread) ?? [])
                await client.Cluster.SpreadPrefixAsync(Convert.FromHexString(prefix), name, cancellationToken)
                    .ConfigureAwait(false);

            if (target.Prefix.Length == 0 && target.As.Length == 0)
                await CutAsync(keyspace, map, cancellationToken).ConfigureAwait(false);
        }
        return map;
    }

    /// <summary>Declares the selected indexes, and waits for their builds.</summary>
    public async Task BuildIndexesAsync(RestoreSource source, Predicate<StoredIndexDefinition> isDue,
        CancellationToken cancellationToken)
    {
        var due = source.Keyspaces
            .Select(each => each.Definition with { Indexes = each.Definition.Indexes?.FindAll(isDue) });
        _refusedUniqueIndexes.AddRange(
            await IndexRestorer.RunAsync(client, due, target, time, notices, cancellationToken).ConfigureAwait(false));
    }

    /// <summary>A query reports any other missing index, but nothing would report the duplicates.</summary>
    /// <exception cref="KvBackupException">The target has refused a unique index.</exception>
    public void ThrowIfUniqueIndexesAreMissing()
    {
        if (_refusedUniqueIndexes.Count == 0) return;

        throw new KvBackupException(KvBackupError.Conflict,
            $"the restore has finished without {string.Join(" and ", _refusedUniqueIndexes)}, so duplicates are not "
            + "refused. Correct the cause that the logged warning names, and run kvctl index create.");
    }

    /// <summary>Fills the etcd keyspaces that are restored as a whole, and returns the keys that it handled.</summary>
    public async Task<List<(string Keyspace, KvBytes Key)>> RestoreEtcdAsync(RestoreSource source,
        ExpiredKeyFilter? expired, CancellationToken cancellationToken)
    {
        var restored = new List<(string, KvBytes)>();
        if (target.Prefix.Length > 0 || target.As.Length > 0 || client.Cluster is not KvCluster cluster)
            return restored;
        var map = await client.Cluster.CurrentMapAsync(cancellationToken).ConfigureAwait(false);
        foreach (var name in Selected(source.Keyspaces, target).Where(each => each.Definition.Etcd)
            .Select(each => each.Definition.Name).Intersect(KeyspaceLeases.Keyspaces(map)))
        {
            var keys = await new EtcdRestorer(cluster, source, name, expired, time, notices)
                .RunAsync(map.Ranges.First(range => range.Keyspace == name), cancellationToken).ConfigureAwait(false);
            restored.AddRange(keys.Select(key => (name, key)));
        }
        return restored;
    }

    public async Task SetLimitsAsync(List<RestoredKeyspace> saved, CancellationToken cancellationToken)
    {
        var keyspaces = Selected(saved, target).Select(each => each.Definition)
            .Where(each => each.QuotaBytes > 0 || each.Placement is not null).ToList();
        if (keyspaces.Count == 0) return;
        var map = await client.Cluster.CurrentMapAsync(cancellationToken).ConfigureAwait(false);
        foreach (var keyspace in keyspaces.Where(each => each.QuotaBytes > 0))
            await client.Keyspaces.SetQuotaAsync(keyspace.Name, keyspace.QuotaBytes, cancellationToken)
                .ConfigureAwait(false);
        foreach (var keyspace in keyspaces)
            if (keyspace.Placement?.ToPlacement() is { } placement)
                await PlaceAsync(keyspace.Name, placement, map, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>
    /// Applies a placement policy. The target may have different regions from the source, which must not make the
    /// restore fail.
    /// </summary>
    private async Task PlaceAsync(string name, KvPlacement placement, KvClusterMap map,
        CancellationToken cancellationToken)
    {
        if (map.Keyspaces.FirstOrDefault(keyspace => keyspace.Name == name)?.Placement is { } own)
        {
            if (own != placement)
                notices.Warn($"the keyspace '{name}' keeps its placement policy, which differs from the backup's");
            return;
        }
        try
        {
            await client.Keyspaces.PlaceAsync(name, placement, cancellationToken).ConfigureAwait(false);
        }
        catch (KvPreconditionFailedException e)
        {
            notices.Warn($"the placement policy of '{name}' is not restored: {e.Message}");
        }
    }

    /// <summary>
    /// Returns the keyspaces that the restore may create. A target keyspace whose name differs from the source is never
    /// created, because the name may be a typing error.
    /// </summary>
    private static IEnumerable<RestoredKeyspace> Selected(List<RestoredKeyspace> saved, RestoreTarget target) =>
        saved.Where(keyspace => target.Includes(keyspace.Definition.Name) && target.Into == target.Keyspace);

    /// <summary>
    /// Splits the keyspace at the saved range boundaries. The splits affect only performance, so the restore continues
    /// if the cluster refuses some of them.
    /// </summary>
    private async Task CutAsync(RestoredKeyspace keyspace, KvClusterMap map, CancellationToken cancellationToken)
    {
        var options = new KvSplitOptions { Keyspace = keyspace.Definition.Name };
        var cuts = keyspace.Ranges.Select(range => range.Keys?.Start ?? "").Except(
            map.Ranges.Where(range => range.Keyspace == options.Keyspace)
                .Select(range => Convert.ToHexStringLower(range.Keys.Start.Span)).Append("")).ToList();
        // Skip the splits unless the cluster has the meta group and at least two data groups, because a split moves
        // keys to another data group.
        if (cuts.Count == 0 || map.Groups.Count < 3) return;
        notices.Inform($"splitting the keyspace '{options.Keyspace}' at {cuts.Count} keys");
        for (var (next, attempt) = (0, 1); next < cuts.Count;)
        {
            try
            {
                await client.Cluster.SplitRangeAsync(Convert.FromHexString(cuts[next]), options, cancellationToken)
                    .ConfigureAwait(false);
                (next, attempt) = (next + 1, 1);
            }
            catch (KvPreconditionFailedException e)
            {
                if (attempt++ == SplitAttemptsMax)
                {
                    notices.Warn($"the keyspace '{options.Keyspace}' gets fewer ranges than it had: {e.Message}");
                    return;
                }
                // Wait and retry, because a group may be busy with another split, move or merge.
                await Task.Delay(SplitPause, time, cancellationToken).ConfigureAwait(false);
            }
        }
    }
}
