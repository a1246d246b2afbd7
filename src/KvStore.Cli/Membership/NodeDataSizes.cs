using KvStore.Client;

namespace KvStore.Cli.Membership;

/// <summary>Calculates, for each node, the total size of the keys and values in its replicas.</summary>
internal static class NodeDataSizes
{
    /// <summary>
    /// The timeout for reading the sizes. It is ample, because a working node answers within a second even if some
    /// groups have no leader.
    /// </summary>
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);

    /// <summary>
    /// Returns the sizes by node id. A node is omitted if the size of one of its ranges is unknown. The result is empty
    /// if the user may not list ranges, or if the server cannot list them.
    /// </summary>
    public static async Task<IReadOnlyDictionary<ulong, long>> ReadAsync(KvClient client, KvClusterMap map,
        CancellationToken cancellationToken)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        limit.ExpireAfter(Timeout);
        try
        {
            return Sum(map, await client.Cluster.ListRangesAsync(null, limit.Token));
        }
        catch (Exception e) when (e is KvException
            || (e is OperationCanceledException && !cancellationToken.IsCancellationRequested))
        {
            return new Dictionary<ulong, long>();
        }
    }

    private static Dictionary<ulong, long> Sum(KvClusterMap map, IReadOnlyList<KvRangeStatus> ranges)
    {
        var sizes = ranges.ToLookup(status => status.Range.Group, status => status.Bytes);
        var bytes = new Dictionary<ulong, long>();
        foreach (var node in map.Nodes)
        {
            var held = map.Groups.Where(group => group.Replicas.Any(replica => replica.Node == node.Id))
                .SelectMany(group => sizes[group.Id]).ToList();
            if (!held.Contains(null)) bytes[node.Id] = held.Sum(size => size!.Value);
        }
        return bytes;
    }
}
