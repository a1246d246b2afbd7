using System.Collections.Concurrent;
using KvStore.Client;

namespace KvStore.Backup.Clusters;

/// <summary>The current revision and size of some ranges of a cluster.</summary>
/// <param name="ClusterId">The id of the cluster.</param>
/// <param name="Ranges">The first response to a read of each range, by range id.</param>
internal sealed record ClusterSurvey(string ClusterId, IReadOnlyDictionary<ulong, KvRangePart> Ranges)
{
    private const int RangesAtOnce = 16;

    private static readonly KvBytes HighKey = new(new byte[] { 0xFF, 0xFF, 0xFF, 0xFF });

    public bool IsEmpty => Ranges.Values.All(part => part.RangeKeys == 0);

    /// <summary>Surveys the ranges, except those whose groups <paramref name="outages"/> skips.</summary>
    public static async Task<ClusterSurvey> TakeAsync(IBackupCluster cluster, string clusterId,
        IEnumerable<KvRangePlace> ranges, GroupOutages outages, CancellationToken cancellationToken)
    {
        var parts = new ConcurrentDictionary<ulong, KvRangePart>();
        foreach (var some in ranges.Chunk(RangesAtOnce))
            await Task.WhenAll(some.Select(range => outages.RunAsync(range.Group,
                async () => parts[range.Id] = await ReadAsync(range).ConfigureAwait(false)))).ConfigureAwait(false);
        return new ClusterSurvey(clusterId, parts);

        // The read starts at the end of the range, because the node would otherwise send keys that the survey does not
        // need.
        Task<KvRangePart> ReadAsync(KvRangePlace range) => cluster
            .ReadRangeAsync(range, 0, range.Keys.End.Length > 0 ? range.Keys.End : HighKey, cancellationToken)
            .FirstAsync(cancellationToken).AsTask();
    }
}
