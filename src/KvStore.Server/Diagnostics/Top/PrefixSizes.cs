using Google.Protobuf;
using KvStore.Node;
using KvStore.Node.Time;
using KvStore.Raft;
using KvStore.Server.Telemetry;
using KvStore.StateMachine.Ranges;
using KvStore.Storage.Engine;

namespace KvStore.Server.Diagnostics.Top;

/// <summary>
/// Estimates the sizes of prefixes in the ranges that this node leads. The work is bounded however many keys there are,
/// and a result is reused while the data changes little. Thread-safe.
/// </summary>
internal sealed class PrefixSizes(KvNode node, ITimeSource time)
{
    /// <summary>
    /// The number of index leaves that one estimate samples. They are divided among the ranges by size.
    /// </summary>
    private const int Leaves = 1024, LeavesPerRangeMin = 2;
    private const int PrefixesMax = Protocol.Surveys.TopLists.LimitMax;
    private const double GrowthMax = 1.0 / 32;
    private static readonly TimeSpan AgeMax = TimeSpan.FromSeconds(10);

    /// <summary>How long a report waits for the estimate, which may have to read the index from a slow disk.</summary>
    private static readonly TimeSpan WaitMax = TimeSpan.FromSeconds(2);

    private readonly Lock _lock = new();
    private Estimate? _last;

    /// <summary>Returns the largest prefixes first, or null if they could not be sampled in time.</summary>
    public async Task<List<PrefixSize>?> ReadAsync(TopKeyFilter filter, CancellationToken cancellationToken)
    {
        var deadline = Ambient.Delay(WaitMax, cancellationToken);
        while (true)
        {
            var estimate = FindOrBegin(filter);
            if (await Task.WhenAny(estimate.Sizes, deadline).ConfigureAwait(false) == deadline) return null;
            if (estimate.Filter == filter) return await estimate.Sizes.ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Returns the running estimate or a reusable one, and otherwise starts a new one. Only one estimate runs at a
    /// time, so the result may be for a different filter.
    /// </summary>
    private Estimate FindOrBegin(TopKeyFilter filter)
    {
        var keys = KeyBounds.Prefix(filter.Prefix.Span);
        var ranges = node.LedReplicas.SelectMany(replica => replica.Machine?.Owned.All ?? [])
            .Where(range => filter.Includes(range.Descriptor.Keyspace) && range.Descriptor.Keys.Overlaps(keys))
            .ToList();
        var (bytes, now) = (ranges.Sum(range => range.Store.Bytes), time.Now);
        lock (_lock)
        {
            if (_last is { } last && (!last.Sizes.IsCompleted || (last.Filter == filter && now - last.Time < AgeMax
                && Math.Abs(bytes - last.Bytes) <= GrowthMax * last.Bytes)))
                return last;
            return _last = new Estimate(filter, bytes, now, Task.Run(() => Sample(ranges, bytes, keys, filter)));
        }
    }

    private static List<PrefixSize> Sample(List<OwnedRange> ranges, long totalBytes, KeyBounds keys,
        TopKeyFilter filter)
    {
        var sizes = new Dictionary<TruncatedKey, PrefixSize>();
        foreach (var range in ranges)
        {
            var leaves = Math.Max(LeavesPerRangeMin, (int)((double)Leaves * range.Store.Bytes / (totalBytes + 1)));
            PrefixSize? size = null;
            try
            {
                KeySizes.Sample(range.Store, keys, leaves, (key, bytes, weight) =>
                {
                    var prefix = filter.PrefixOf(key);
                    if (size is null || !prefix.SequenceEqual(size.Prefix.Head.Span))
                    {
                        var kept = new TruncatedKey(range.Descriptor.Keyspace, ByteString.CopyFrom(prefix));
                        if (!sizes.TryGetValue(kept, out size)) sizes.Add(kept, size = new PrefixSize(kept));
                    }
                    size.Keys += weight;
                    size.Bytes += weight * bytes;
                });
            }
            catch (Exception e) when (e is SnapshotEndedException or ObjectDisposedException
                or RecordCorruptException)
            {
                // Skip the range. If it has just been split or moved, a later estimate counts the ranges that replace
                // it. If an index page is corrupt, the scrubber reports it.
            }
        }
        return [.. sizes.Values.OrderByDescending(size => size.Bytes).Take(PrefixesMax)];
    }

    private sealed record Estimate(TopKeyFilter Filter, long Bytes, MonotonicTime Time, Task<List<PrefixSize>> Sizes);
}
