using KvStore.Storage.Engine;

namespace KvStore.StateMachine;

/// <summary>An immutable set of keys, stored as sorted and disjoint intervals. An empty end is unbounded.</summary>
internal sealed class KeyIntervalSet
{
    private readonly KeyBounds[] _intervals;

    /// <summary>
    /// A 64-bit hash filter. Each single key sets one bit, and a wider interval sets all bits. Sets with no common bit
    /// are disjoint, so most overlap checks need no key comparison.
    /// </summary>
    private readonly ulong _filter;

    private KeyIntervalSet(KeyBounds[] intervals, ulong filter) => (_intervals, _filter) = (intervals, filter);

    /// <summary>
    /// The intervals in key order. Adjacent intervals are not merged, because the number of intervals determines the
    /// replicated size of a prepared part.
    /// </summary>
    public IReadOnlyList<KeyBounds> Intervals => _intervals;

    public int Count => _intervals.Length;

    public ReadOnlyMemory<byte> FirstKey => Count == 0 ? default : _intervals[0].Start;

    /// <summary>
    /// Returns the filter bit of a key. A caller that looks up the key in many sets computes it only once.
    /// </summary>
    public static ulong FilterOf(ReadOnlySpan<byte> key) => 1UL << (int)(RangeStore.HashOf(key) & 63);

    public bool Contains(ReadOnlySpan<byte> key, ulong filterOfKey) => (_filter & filterOfKey) != 0 && Contains(key);

    public bool Contains(ReadOnlySpan<byte> key) =>
        FirstEndingAfter(key) is var i && i < Count && _intervals[i].Start.Span.SequenceCompareTo(key) <= 0;

    /// <summary>Whether the set has every key of [start, end).</summary>
    public bool Covers(ReadOnlySpan<byte> start, ReadOnlySpan<byte> end)
    {
        var i = FirstEndingAfter(start);
        // Try the preceding interval, because an empty [start, end) may lie exactly at its end.
        if (i == Count || _intervals[i].Start.Span.SequenceCompareTo(start) > 0) i--;
        if (i < 0) return false;
        for (; !KeyBounds.Reaches(_intervals[i].End.Span, end); i++)
            if (i + 1 == Count || !_intervals[i].End.Span.SequenceEqual(_intervals[i + 1].Start.Span)) return false;
        return true;
    }

    public bool Overlaps(ReadOnlySpan<byte> start, ReadOnlySpan<byte> end) =>
        FirstEndingAfter(start) is var i && i < Count && KeyBounds.IsBefore(_intervals[i].Start.Span, end);

    public bool Overlaps(KeyIntervalSet other)
    {
        if ((_filter & other._filter) == 0) return false;
        var (smaller, larger) = Count <= other.Count ? (this, other) : (other, this);
        foreach (var interval in smaller._intervals)
            if (larger.Overlaps(interval.Start.Span, interval.End.Span)) return true;
        return false;
    }

    private int FirstEndingAfter(ReadOnlySpan<byte> key)
    {
        int low = 0, high = Count;
        while (low < high)
        {
            var middle = (low + high) >>> 1;
            if (KeyBounds.IsBefore(key, _intervals[middle].End.Span)) high = middle;
            else low = middle + 1;
        }
        return low;
    }

    /// <summary>Collects keys and intervals in any order. They may overlap.</summary>
    public sealed class Builder
    {
        private readonly List<KeyBounds> _added = [];
        private ulong _filter;

        public void Add(ReadOnlySpan<byte> key)
        {
            _added.Add(KeyBounds.Single(key));
            _filter |= FilterOf(key);
        }

        public void Add(ReadOnlyMemory<byte> start, ReadOnlyMemory<byte> end)
        {
            _added.Add(new KeyBounds(start, end));
            _filter = ulong.MaxValue;
        }

        public KeyIntervalSet Build()
        {
            _added.Sort(static (a, b) => a.Start.Span.SequenceCompareTo(b.Start.Span));
            var merged = new List<KeyBounds>(_added.Count);
            foreach (var next in _added)
            {
                if (merged.Count == 0 || !KeyBounds.IsBefore(next.Start.Span, merged[^1].End.Span)) merged.Add(next);
                else if (!KeyBounds.Reaches(merged[^1].End.Span, next.End.Span))
                    merged[^1] = merged[^1] with { End = next.End };
            }
            return new KeyIntervalSet([.. merged], _filter);
        }
    }
}
