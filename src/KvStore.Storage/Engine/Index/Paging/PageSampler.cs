namespace KvStore.Storage.Engine.Index.Paging;

/// <summary>
/// Samples the keys that are stored only in index pages. It divides the keys into intervals, one per page of each
/// partition's oldest run (sorted sequence of pages). It reads only some evenly spaced intervals, which represent the
/// others. Some keys may be missed during concurrent writes.
/// </summary>
internal static class PageSampler
{
    /// <summary>Visits keys in ascending order, each with its size and the number of keys that it represents.</summary>
    public static void Visit(RangeIndex index, KeyBounds keys, int pagesMax,
        Action<ReadOnlySpan<byte>, int, double> visit)
    {
        if (index.Paged is not { } paged) return;
        keys = keys.Within(paged.Bounds);
        var spans = SpansIn(paged.Partitions, keys);
        int pages = spans.Sum(span => span.Pages), passed = 0, sampled = 0;
        double weight = Math.Max(1, (double)pages / pagesMax);
        var merge = new RunMerge();
        foreach (var (runs, first, count) in spans)
        {
            for (int at; (at = (int)((sampled + 0.5) * weight) - passed) < count; sampled++)
            {
                var end = keys.ClipEnd(first + at + 1 < runs[^1].Pages ? runs[^1].LowOf(first + at + 1) : []);
                merge.Seek(runs, keys.ClipStart(runs[^1].LowOf(first + at)));
                while (merge.MoveNext() && KeyBounds.IsBefore(merge.Key, end))
                    if (!merge.IsTombstone && IsOnlyPaged(index, merge.Key))
                        visit(merge.Key, merge.Key.Length + PagedVersionCodec.Read(merge.State).ValueLength, weight);
            }
            passed += count;
        }
    }

    /// <summary>
    /// Visits the lower bound of each page, in no particular order, with an equal share of its partition's bytes. It
    /// reads no page. A bound need not be an existing key.
    /// </summary>
    public static void VisitBounds(PagedKeys paged, Action<ReadOnlySpan<byte>, double> visit)
    {
        var range = paged.Bounds;
        foreach (var partition in paged.Partitions)
        {
            if (partition is not { Keys: > 0, Runs: { } runs }) continue;
            var keys = new KeyBounds(partition.Low, default).Within(range);
            if (keys.IsEmpty) continue;
            double bytes = (double)partition.Bytes
                / runs.Sum(run => run.PageBelow(keys.End.Span) - run.PageAt(keys.Start.Span) + 1);
            foreach (var run in runs)
                for (int page = run.PageAt(keys.Start.Span), last = run.PageBelow(keys.End.Span); page <= last; page++)
                    visit(keys.ClipStart(run.LowOf(page)), bytes);
        }
    }

    private static bool IsOnlyPaged(RangeIndex index, ReadOnlySpan<byte> key) =>
        index.Resident.Find(key, KeyHash.Of(key), RangeIndex.Newest, out _) == KeyPresence.NoEntry;

    /// <summary>For each partition with keys in the interval, the pages of its oldest run that cover them.</summary>
    private static List<(Run[] Runs, int First, int Pages)> SpansIn(Partition[] partitions, KeyBounds keys)
    {
        List<(Run[], int, int)> spans = [];
        for (int i = 0; i < partitions.Length && !keys.IsEmpty; i++)
        {
            var interval = new KeyBounds(partitions[i].Low, i + 1 < partitions.Length ? partitions[i + 1].Low : null);
            if (partitions[i] is not { Keys: > 0, Runs: [.., var oldest] runs } || !keys.Overlaps(interval)) continue;
            int first = oldest.PageAt(keys.Start.Span);
            spans.Add((runs, first, oldest.PageBelow(keys.End.Span) - first + 1));
        }
        return spans;
    }
}
