using KvStore.StateMachine.Placement;
using KvStore.Storage.Engine;

namespace KvStore.Node.Measures;

/// <summary>
/// Estimates how a range's bytes and load are distributed over its keys, from its size histogram and from sampled
/// requests. All methods are pure functions.
/// </summary>
internal static class RangeDistributionEstimator
{
    private const int PrefixesMax = 8, LoadSteps = 16;

    /// <summary>
    /// A split point is steady if it divides the older and the newer half of the sampled requests in the same
    /// proportion, within this tolerance.
    /// </summary>
    private const double DriftMax = 0.15;

    /// <summary>A split helps a busy range if each part gets at least this fraction of the load.</summary>
    private const double UsefulLoad = 0.2;

    /// <summary>
    /// The fractions of a range's bytes at which to look for split points. They are denser near both ends, so that one
    /// large range can give small parts to many groups.
    /// </summary>
    private static readonly double[] ByteSteps =
    [
        .. Enumerable.Range(1, 127).Where(i => i % 4 == 0 || i is 1 or 2 or 6 or 122 or 126 or 127)
            .Select(i => i / 128.0),
    ];

    private static readonly Comparer<byte[]> KeyOrder =
        Comparer<byte[]>.Create((a, b) => a.AsSpan().SequenceCompareTo(b));

    /// <summary>
    /// Estimates the distribution without sampled requests, assuming that the load is proportional to the bytes.
    /// </summary>
    public static RangeDistribution OfSize(ShardingRule rule, IReadOnlyList<KeyBucket> buckets)
    {
        var (total, below) = (Math.Max(1.0, buckets.Sum(bucket => bucket.Bytes)), 0.0);
        var borders = new List<(byte[] Key, double Below)>();
        var units = new List<(ReadOnlyMemory<byte> Prefix, double Fraction)>();
        for (var i = 0; i < buckets.Count; i++)
        {
            var (first, last, bytes) = buckets[i];
            if (i > 0 && rule.CutBetween(buckets[i - 1].Last, first) is { } before) borders.Add((before, below));
            var unit = first.AsMemory(0, rule.UnitOf(first).Length);
            if (rule.CutBetween(first, last) is { } inside) borders.Add((inside, below + bytes / total / 2));
            else if (units.Count > 0 && units[^1].Prefix.Span.SequenceEqual(unit.Span))
                units[^1] = (unit, units[^1].Fraction + bytes / total);
            else if (rule.CanSpread(unit.Span)) units.Add((unit, bytes / total));
            below += bytes / total;
        }
        return new RangeDistribution(
            [.. Nearest(borders, ByteSteps).Select(cut => new SplitPoint(cut.Key, cut.Below, cut.Below, false))],
            [.. units.OrderByDescending(unit => unit.Fraction).Take(PrefixesMax)]);
    }

    /// <summary>Adds split points that divide the load, and computes the load fraction of every split point.</summary>
    /// <param name="size">The result of <see cref="OfSize"/>.</param>
    /// <param name="rule">The rule of the range's keyspace.</param>
    /// <param name="buckets">The range's size histogram.</param>
    /// <param name="requests">The keys of at least two sampled requests, oldest first.</param>
    /// <param name="tenants">The tenants within which no split point is wanted, or null.</param>
    public static RangeDistribution WithLoad(RangeDistribution size, ShardingRule rule,
        IReadOnlyList<KeyBucket> buckets, IReadOnlyList<byte[]> requests, TenantUnits? tenants = null)
    {
        var all = Sorted(requests);
        var (earlier, later) = (Sorted(requests.Take(requests.Count / 2)), Sorted(requests.Skip(requests.Count / 2)));
        var borders = new List<(byte[] Key, double Below)>();
        var units = tenants?.Round(all) ?? all;
        for (var i = 1; i < all.Length; i++)
            if (rule.CutBetween(units[i - 1], units[i]) is { } cut) borders.Add((cut, (double)i / all.Length));
        var cuts = Nearest(borders, Enumerable.Range(1, LoadSteps - 1).Select(i => (double)i / LoadSteps))
            .Select(cut => new SplitPoint(cut.Key, BytesBelow(buckets, cut.Key), 0, false))
            .Concat(size.Cuts).Select(Weigh).ToList();
        cuts.Sort((a, b) => a.Key.Span.SequenceCompareTo(b.Key.Span));
        var isDivisible =
            cuts.Exists(cut => cut is { IsLoadSteady: true, LoadBelow: >= UsefulLoad and <= 1 - UsefulLoad });
        return size with { Cuts = cuts, Hotspot = isDivisible ? null : Diagnose(rule, all, earlier, later) };

        SplitPoint Weigh(SplitPoint cut)
        {
            var (before, now) = (FractionBelow(earlier, cut.Key.Span), FractionBelow(later, cut.Key.Span));
            var isSteady = Math.Abs(before - now) <= DriftMax;
            return cut with { LoadBelow = isSteady ? (before + now) / 2 : now, IsLoadSteady = isSteady };
        }
    }

    /// <summary>Adds the fractions of the requests that cross each split point, and the range's own bounds.</summary>
    public static RangeDistribution WithCrossings(this RangeDistribution profile, KeyBounds range,
        IReadOnlyList<SampledRequest> requests)
    {
        return profile with
        {
            Cuts = [.. profile.Cuts.Select(cut => cut with { Crossing = Share(each => each.Crosses(cut.Key.Span)) })],
            Tied = Share(each => each.Span is { } span && !range.Covers(span)),
        };

        double Share(Func<SampledRequest, bool> matches) => (double)requests.Count(matches) / requests.Count;
    }

    private static RangeAdvice? Diagnose(ShardingRule rule, byte[][] all, byte[][] earlier, byte[][] later)
    {
        // Test only the median for a hot spot. In sorted order, a key or a colocated prefix that receives more than
        // half of the requests always includes the median.
        var median = all[all.Length / 2];
        if (all.Count(key => key.AsSpan().SequenceEqual(median)) > all.Length / 2)
            return new RangeAdvice(RangeAdviceKind.HotKey);
        if (FractionBelow(later, earlier[earlier.Length / 2]) is <= 0.1 or >= 0.9)
            return new RangeAdvice(RangeAdviceKind.SequentialKeys);
        var unit = rule.UnitOf(median).ToArray();
        return rule.CanSpread(unit) && all.Count(key => key.AsSpan().StartsWith(unit)) > all.Length / 2
            ? new RangeAdvice(RangeAdviceKind.BusyPrefix, unit) : null;
    }

    /// <summary>
    /// For each fraction in <c>steps</c>, selects the candidate split key that is closest to it. Both sequences are
    /// ascending.
    /// </summary>
    private static IEnumerable<(byte[] Key, double Below)> Nearest(List<(byte[] Key, double Below)> borders,
        IEnumerable<double> steps)
    {
        if (borders.Count == 0) yield break;
        var (at, selected) = (0, -1);
        foreach (var step in steps)
        {
            while (at + 1 < borders.Count && borders[at + 1].Below - step <= step - borders[at].Below) at++;
            if (at > selected) yield return borders[selected = at];
        }
    }

    private static double BytesBelow(IReadOnlyList<KeyBucket> buckets, byte[] key) =>
        buckets.Sum(bucket => KeyOrder.Compare(bucket.Last, key) < 0 ? bucket.Bytes
            : KeyOrder.Compare(bucket.First, key) < 0 ? bucket.Bytes / 2 : 0)
        / Math.Max(1.0, buckets.Sum(bucket => bucket.Bytes));

    private static double FractionBelow(byte[][] sorted, ReadOnlySpan<byte> key)
    {
        var (low, high) = (0, sorted.Length);
        while (low < high)
        {
            var middle = (low + high) >>> 1;
            if (sorted[middle].AsSpan().SequenceCompareTo(key) < 0) low = middle + 1;
            else high = middle;
        }
        return (double)low / sorted.Length;
    }

    private static byte[][] Sorted(IEnumerable<byte[]> keys) => [.. keys.Order(KeyOrder)];
}
