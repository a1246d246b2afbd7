using KvStore.Storage.Engine.Index;

namespace KvStore.Storage.Engine;

/// <summary>Estimates how a range's bytes are distributed over its keys, from the index alone. Thread-safe.</summary>
public static class KeyHistogram
{
    /// <summary>The most index leaves that one histogram reads, and about the number of its buckets.</summary>
    private const int Samples = 256;

    /// <summary>The most keys that one histogram reads, however large the range is.</summary>
    public const int KeysReadMax = Samples * Leaf.Capacity;

    /// <summary>A small range is read whole. In a larger one, evenly spaced leaves stand for the rest.</summary>
    /// <exception cref="SnapshotEndedException">The range was split or dropped, or its store is closed.</exception>
    public static List<KeyBucket> Of(RangeReader range)
    {
        ArgumentNullException.ThrowIfNull(range);
        using var snapshot = range.Snapshot();
        var description = snapshot.Description;
        var (lows, leaves) = range.Index.SampleLeaves(description.Start.Span, description.End.Span, Samples);
        var (weight, bucketBytes) = ((double)leaves / lows.Count, Math.Max(1, range.Bytes / Samples));
        var (buckets, page) = (new List<KeyBucket>(), new IndexPage());
        foreach (var low in lows)
        {
            range.Index.ReadAscending(low, description.End.Span, snapshot.Revision, page);
            var (first, bytes) = (0, 0.0);
            for (var i = 0; i < page.Count; i++)
            {
                bytes += weight * (page.Key(i).Length + page[i].ValueLength);
                if (bytes < bucketBytes && i + 1 < page.Count) continue;
                // The writer may have rebuilt the tree, so that two of the sampled keys lead to the same leaf.
                if (buckets.Count == 0 || page.Key(first).SequenceCompareTo(buckets[^1].Last) > 0)
                    buckets.Add(new KeyBucket(page.Key(first).ToArray(), page.Key(i).ToArray(), (long)bytes));
                (first, bytes) = (i + 1, 0);
            }
        }
        return buckets;
    }
}
