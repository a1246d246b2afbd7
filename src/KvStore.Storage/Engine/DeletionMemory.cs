using KvStore.Storage.Engine.Index;

namespace KvStore.Storage.Engine;

/// <summary>
/// Estimates the memory that deleting an interval uses until the deletion is compacted. Each key gets a tombstone, and
/// a key that is stored in index pages is also loaded into memory. Thread-safe.
/// </summary>
public static class DeletionMemory
{
    /// <summary>
    /// The memory per deleted key, including two copies of a paged key of up to <see cref="ShortKeyBytes"/>.
    /// </summary>
    public const int BytesPerKey = 256;
    public const int ShortKeyBytes = 32;

    /// <summary>
    /// Returns an upper bound on the memory for deleting one key of the range, without reading any keys.
    /// </summary>
    public static int BytesPerKeyMax(RangeReader range)
    {
        ArgumentNullException.ThrowIfNull(range);
        return BytesOf(range.Index, range.Index.Budget.KeyBytesMax);
    }

    /// <summary>Reads the keys of an interval, but stops once the result exceeds <paramref name="bytesMax"/>.</summary>
    /// <exception cref="SnapshotEndedException">The range was split or dropped, or its store is closed.</exception>
    /// <exception cref="RecordCorruptException">An index page is corrupt.</exception>
    public static long Of(RangeReader range, KeyBounds keys, long bytesMax)
    {
        ArgumentNullException.ThrowIfNull(range);
        if (keys.IsEmpty) return 0;
        using var snapshot = range.Snapshot();
        var (index, page, bytes) = (range.Index, new IndexPage(), 0L);
        for (var next = keys.Start.ToArray(); next is not null && bytes <= bytesMax;)
        {
            next = index.ReadAscending(next, keys.End.Span, snapshot.Revision, page);
            for (var i = 0; i < page.Count; i++) bytes += BytesOf(index, page.Key(i).Length);
        }
        return bytes;
    }

    private static int BytesOf(RangeIndex index, int keyBytes) =>
        index.Paged is null || keyBytes > index.Budget.KeyBytesMax
            ? BytesPerKey : BytesPerKey + 2 * Math.Max(0, keyBytes - ShortKeyBytes);
}
