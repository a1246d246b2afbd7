using KvStore.Storage.Engine.Index;
using KvStore.Storage.Engine.Index.Paging;

namespace KvStore.Storage.Engine;

/// <summary>Estimates how a range's bytes are distributed over its keys, from the index alone. Thread-safe.</summary>
public static class KeyHistogram
{
    /// <summary>
    /// The maximum number of index leaves that one histogram reads. It is also the approximate number of buckets.
    /// </summary>
    private const int Samples = 256;

    /// <summary>
    /// If some index pages are not cached, a histogram samples pages only for a range whose paged index has at most
    /// this many partitions. For a larger range it uses the partitions' known sizes instead, which are then accurate
    /// enough and need no disk read.
    /// </summary>
    private const int SampledPartitionsMax = 16;

    /// <summary>
    /// The maximum number of in-memory keys that one histogram reads. It also reads up to as many index pages as
    /// leaves.
    /// </summary>
    public const int KeysReadMax = Samples * Leaf.Capacity;

    /// <summary>A small range is read completely. A larger range is estimated from evenly spaced leaves.</summary>
    /// <exception cref="SnapshotEndedException">The range was split or dropped, or its store is closed.</exception>
    public static List<KeyBucket> Of(RangeReader range)
    {
        ArgumentNullException.ThrowIfNull(range);
        using var snapshot = range.Snapshot();
        var (description, index) = (snapshot.Description, range.Index.Resident);
        var (lows, leaves) = index.SampleLeaves(description.Start.Span, description.End.Span, Samples);
        var (weight, bucketBytes) = ((double)leaves / lows.Count, Math.Max(1, range.Bytes / Samples));
        var (buckets, page) = (new List<KeyBucket>(), new IndexPage());
        foreach (var low in lows)
        {
            index.ReadAscending(low, description.End.Span, snapshot.Revision, page);
            var (first, bytes) = (0, 0.0);
            for (var i = 0; i < page.Count; i++)
            {
                bytes += weight * (page.Key(i).Length + page[i].ValueLength);
                if (bytes < bucketBytes && i + 1 < page.Count) continue;
                // Skip a bucket that overlaps the previous one. Two sampled keys can lead to the same leaf if the
                // writer has rebuilt the tree.
                if (buckets.Count == 0 || page.Key(first).SequenceCompareTo(buckets[^1].Last) > 0)
                    buckets.Add(new KeyBucket(page.Key(first).ToArray(), page.Key(i).ToArray(), (long)bytes));
                (first, bytes) = (i + 1, 0);
            }
        }
        return range.Index.Paged is null ? buckets : WithPagedKeys(range.Index, buckets, bucketBytes);
    }

    /// <summary>
    /// Adds the paged keys to a histogram. They interleave with the in-memory keys, so each bucket of the result has a
    /// single key.
    /// </summary>
    private static List<KeyBucket> WithPagedKeys(RangeIndex index, List<KeyBucket> resident, long bucketBytes)
    {
        var (points, gathered) = (resident.ConvertAll(bucket => bucket with { Last = bucket.First }), 0.0);
        if (index.MayReadDisk && index.Paged is { Partitions.Length: > SampledPartitionsMax } paged)
            PageSampler.VisitBounds(paged, Gather);
        else PageSampler.Visit(index, default, Samples, (key, bytes, weight) => Gather(key, weight * bytes));
        points.Sort((one, other) => one.First.AsSpan().SequenceCompareTo(other.First));
        var buckets = new List<KeyBucket>();
        foreach (var point in points)
        {
            if (buckets.Count == 0 || !buckets[^1].First.AsSpan().SequenceEqual(point.First)) buckets.Add(point);
            else buckets[^1] = point with { Bytes = buckets[^1].Bytes + point.Bytes };
        }
        return buckets;

        void Gather(ReadOnlySpan<byte> key, double bytes)
        {
            if ((gathered += bytes) < bucketBytes || key.IsEmpty) return;
            points.Add(new KeyBucket(key.ToArray(), key.ToArray(), (long)gathered));
            gathered = 0;
        }
    }
}
