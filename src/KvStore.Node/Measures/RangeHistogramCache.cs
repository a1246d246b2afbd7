using KvStore.StateMachine;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Ranges;
using KvStore.Storage.Engine;

namespace KvStore.Node.Measures;

/// <summary>
/// Keeps the size histograms of one replica's ranges, and renews them as the ranges change. An idle range is never
/// sampled twice. Thread-safe.
/// </summary>
internal sealed class RangeHistogramCache
{
    /// <summary>
    /// The maximum number of keys that one report reads, which limits its work to a few milliseconds. The remaining
    /// ranges are sampled by later reports.
    /// </summary>
    private const int KeysPerReportMax = 4 * KeyHistogram.KeysReadMax;

    /// <summary>A histogram is outdated once the size has changed by this fraction.</summary>
    private const double GrowthMax = 1.0 / 32;

    /// <summary>
    /// The number of revisions after which a histogram is outdated, because writes can replace keys without changing
    /// the range's size.
    /// </summary>
    private const ulong RevisionsMax = 1000;

    private readonly Lock _lock = new();
    private readonly Dictionary<RangeId, Sample> _samples = [];
    private long _lastNumber;

    private sealed record Sample(long Number, long Bytes, Revision Revision, (int Spread, int Indexes) Rules,
        List<KeyBucket> Buckets, RangeDistribution Profile);

    /// <summary>
    /// Returns the distributions of the sampled ranges. A range that never moves has an empty distribution.
    /// </summary>
    public Dictionary<RangeId, RangeDistribution> Of(OwnedRanges owned, ClusterMap map, RangeLoadTracker loads)
    {
        var movable = owned.All.Where(range => !HandOffRules.IsPinned(map, range.Descriptor)).ToList();
        var profiles = owned.All.Except(movable).ToDictionary(range => range.Descriptor.Id, _ =>
            RangeDistribution.Empty);
        lock (_lock)
        {
            foreach (var gone in _samples.Keys.Where(id => owned.Find(id) is null).ToList()) _samples.Remove(gone);
            Renew(movable, map);
            foreach (var range in movable.Select(range => range.Descriptor))
            {
                if (!_samples.TryGetValue(range.Id, out var sample)) continue;
                profiles[range.Id] = loads.RequestsOf(range) is not { } requests ? sample.Profile
                    : RangeDistributionEstimator.WithLoad(sample.Profile, map.Find(range.Keyspace)!.Sharding,
                        sample.Buckets, requests.ConvertAll(each => each.Key), new TenantUnits(map, range.Keyspace))
                        .WithCrossings(range.Keys, requests);
            }
        }
        return profiles;
    }

    private void Renew(List<OwnedRange> ranges, ClusterMap map)
    {
        var budget = (long)KeysPerReportMax;
        foreach (var (descriptor, store) in ranges.OrderBy(range => SampleOf(range)?.Number ?? 0)
            .ThenByDescending(range => range.Store.Bytes).ToList())
        {
            var keyspace = map.Find(descriptor.Keyspace)!;
            var (bytes, revision) = (store.Bytes, store.Revision);
            var tenants = new TenantUnits(map, keyspace.Id);
            var rules = (keyspace.SpreadPrefixes.Count, tenants.IndexCount);
            if (_samples.TryGetValue(descriptor.Id, out var old) && old.Rules == rules
                && Math.Abs(bytes - old.Bytes) <= GrowthMax * old.Bytes
                && revision.Value < old.Revision.Value + RevisionsMax) continue;
            if (budget <= 0) return;
            budget -= Math.Min(store.Keys, KeyHistogram.KeysReadMax);
            if (TryRead(store) is { } buckets)
                _samples[descriptor.Id] = new Sample(++_lastNumber, bytes, revision, rules, buckets,
                    RangeDistributionEstimator.OfSize(keyspace.Sharding, tenants.Round(buckets)));
        }
    }

    private Sample? SampleOf(OwnedRange range) => _samples.GetValueOrDefault(range.Descriptor.Id);

    /// <summary>
    /// Reads the range's size histogram. Returns null if the range has been split or moved, or if it has a corrupt
    /// page. Handling the corruption is left to the scrubber.
    /// </summary>
    private static List<KeyBucket>? TryRead(RangeReader store)
    {
        try
        {
            return KeyHistogram.Of(store);
        }
        catch (Exception failure) when (failure is SnapshotEndedException or RecordCorruptException)
        {
            return null;
        }
    }
}
