using KvStore.Storage.Engine.Index;
using KvStore.Storage.Engine.Index.Paging;

namespace KvStore.Storage.Engine;

/// <summary>Samples the sizes of a range's keys and values, from the index alone. Thread-safe.</summary>
public static class KeySizes
{
    /// <summary>
    /// Visits the keys of evenly spaced index leaves and pages, or all keys if there are few. Each key is reported with
    /// its size and the number of keys that it represents.
    /// </summary>
    /// <exception cref="SnapshotEndedException">The range was split or dropped, or its store is closed.</exception>
    /// <exception cref="RecordCorruptException">An index page is corrupt.</exception>
    public static void Sample(RangeReader range, KeyBounds keys, int leavesMax,
        Action<ReadOnlySpan<byte>, int, double> visit)
    {
        ArgumentNullException.ThrowIfNull(range);
        ArgumentNullException.ThrowIfNull(visit);
        using var snapshot = range.Snapshot();
        keys = keys.Within(new KeyBounds(snapshot.Description.Start, snapshot.Description.End));
        if (keys.IsEmpty) return;
        var (lows, leaves) = range.Index.Resident.SampleLeaves(keys.Start.Span, keys.End.Span, leavesMax);
        var (weight, page) = ((double)leaves / lows.Count, new IndexPage());
        foreach (var low in lows)
        {
            range.Index.Resident.ReadAscending(keys.ClipStart(low), keys.End.Span, snapshot.Revision, page);
            for (var i = 0; i < page.Count; i++) visit(page.Key(i), page.Key(i).Length + page[i].ValueLength, weight);
        }
        PageSampler.Visit(range.Index, keys, leavesMax, visit);
    }
}
