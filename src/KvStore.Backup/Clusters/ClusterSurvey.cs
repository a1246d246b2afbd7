using KvStore.Client;

namespace KvStore.Backup.Clusters;

/// <summary>The current revision and size of some ranges of a cluster.</summary>
/// <param name="ClusterId">The id of the cluster.</param>
/// <param name="Ranges">The first part of a read of each range, by range id.</param>
internal sealed record ClusterSurvey(string ClusterId, IReadOnlyDictionary<ulong, KvRangePart> Ranges)
{
    public bool IsEmpty => Ranges.Values.All(part => part.RangeKeys == 0);

    public static async Task<ClusterSurvey> TakeAsync(IBackupCluster cluster, string clusterId,
        IEnumerable<KvRangePlace> ranges, CancellationToken cancellationToken)
    {
        var parts = new Dictionary<ulong, KvRangePart>();
        foreach (var range in ranges)
            parts[range.Id] = await cluster.ReadRangeAsync(range, 0, default, cancellationToken)
                .FirstAsync(cancellationToken).ConfigureAwait(false);
        return new ClusterSurvey(clusterId, parts);
    }
}
