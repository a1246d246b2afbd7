using KvStore.StateMachine;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Placement;
using KvStore.Storage.Engine;

namespace KvStore.Node.Measures;

/// <summary>
/// Keeps the split points of a range out of the tenants of per-tenant indexes, whose writes would otherwise cross
/// groups. Each sampled key is cut off after its tenant, so that the estimator sees a tenant as one key. A tenant that
/// dominates the range keeps its keys, because only a split within it can divide that range.
/// </summary>
internal sealed class TenantUnits(ClusterMap map, KeyspaceId keyspace)
{
    /// <summary>
    /// A tenant dominates with more than this fraction of the bytes or requests. Up to this fraction, the keys on one
    /// of its sides are enough for a move.
    /// </summary>
    private const double DominantShare = 0.75;

    private readonly List<TenantKeys> _indexes =
    [
        .. map.Indexes.Where(index => index.Definition.KeyspaceId == keyspace.Value)
            .Select(index => index.Schema.Tenants).OfType<TenantKeys>(),
    ];

    public int IndexCount => _indexes.Count;

    public List<KeyBucket> Round(List<KeyBucket> buckets)
    {
        if (_indexes.Count == 0) return buckets;
        var dominant = DominantIn(buckets);
        return buckets.ConvertAll(
            bucket => bucket with { First = Round(bucket.First, dominant), Last = Round(bucket.Last, dominant) });
    }

    /// <param name="requests">The keys of sampled requests, in ascending order.</param>
    public byte[][] Round(byte[][] requests)
    {
        if (_indexes.Count == 0) return requests;
        var dominant = DominantIn([.. requests.Select(key => new KeyBucket(key, key, Bytes: 1))]);
        return Array.ConvertAll(requests, key => Round(key, dominant));
    }

    private byte[] Round(byte[] key, List<byte[]> dominant) =>
        TenantsOf(key).FirstOrDefault(tenant => !dominant.Exists(other => other.AsSpan().SequenceEqual(tenant))) ?? key;

    /// <summary>Returns the prefixes of a key that end with a tenant, shortest first.</summary>
    private IEnumerable<byte[]> TenantsOf(byte[] key) =>
        _indexes.Select(index => index.TenantEndOf(key)).Where(end => end > 0).Distinct().Order()
            .Select(end => key[..end]);

    /// <summary>Only the tenants of the median can dominate.</summary>
    private List<byte[]> DominantIn(List<KeyBucket> buckets)
    {
        var (total, below) = (buckets.Sum(bucket => bucket.Bytes), 0L);
        var median = buckets.FindIndex(bucket => (below += bucket.Bytes) > total / 2);
        return median < 0 ? [] : [.. TenantsOf(buckets[median].Last).Where(Dominates)];

        bool Dominates(byte[] tenant) => DominantShare * total < buckets.Sum(bucket =>
            ((bucket.First.AsSpan().StartsWith(tenant) ? 0.5 : 0) + (bucket.Last.AsSpan().StartsWith(tenant) ? 0.5 : 0))
            * bucket.Bytes);
    }
}
