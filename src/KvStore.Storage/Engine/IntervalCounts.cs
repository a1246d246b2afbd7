namespace KvStore.Storage.Engine;

/// <summary>
/// Caches recent key counts of large intervals of one range. A paginated list counts its remaining keys for every page,
/// always at the same revision and up to the same end key. With a cached count, only the keys between the two start
/// keys are visited, so the whole list takes linear instead of quadratic time. Thread-safe.
/// </summary>
internal sealed class IntervalCounts
{
    /// <summary>
    /// The smallest key count that is cached. Smaller intervals are counted quickly, and would only displace the large
    /// ones.
    /// </summary>
    internal const int KeysMin = 1000;
    private const int Capacity = 16;

    private readonly CachedCount?[] _recent = new CachedCount?[Capacity];
    private uint _next;

    private sealed record CachedCount(Revision Revision, byte[] Start, byte[] End, long Keys);

    /// <summary>How many keys have been visited so far. It is not exact under concurrent calls.</summary>
    internal long KeysVisited { get; private set; }

    /// <param name="snapshot">A snapshot of a published revision, whose keys never change.</param>
    public long Count(RangeSnapshot snapshot, ReadOnlySpan<byte> start, ReadOnlySpan<byte> end)
    {
        if (!KeyBounds.IsBefore(start, end)) return 0;
        var (slot, earlier) = FindNearest(snapshot.Revision, start, end);
        if (earlier is not null && start.SequenceEqual(earlier.Start)) return earlier.Keys;
        var visited = earlier is null ? snapshot.Count(start, end) : snapshot.Count(earlier.Start, start);
        KeysVisited += visited;
        var keys = earlier is null ? visited : earlier.Keys - visited;
        if (keys < KeysMin) return keys;
        if (earlier is null) slot = (int)(Interlocked.Increment(ref _next) % Capacity);
        Volatile.Write(ref _recent[slot], new CachedCount(snapshot.Revision, start.ToArray(), end.ToArray(), keys));
        return keys;
    }

    private (int Slot, CachedCount? Counted) FindNearest(Revision revision, ReadOnlySpan<byte> start,
        ReadOnlySpan<byte> end)
    {
        (int Slot, CachedCount? Counted) nearest = default;
        for (var slot = 0; slot < Capacity; slot++)
        {
            if (Volatile.Read(ref _recent[slot]) is { } each && each.Revision == revision && end.SequenceEqual(each.End)
                && start.SequenceCompareTo(each.Start) >= 0
                && (nearest.Counted is null || each.Start.AsSpan().SequenceCompareTo(nearest.Counted.Start) > 0))
                nearest = (slot, each);
        }
        return nearest;
    }
}
