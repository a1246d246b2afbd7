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
        var bytes = 0L;
        foreach (var (keyBytes, _) in IntervalSize.OfEachKey(range, keys))
            if ((bytes += BytesOf(range.Index, keyBytes)) > bytesMax) break;
        return bytes;
    }

    private static int BytesOf(RangeIndex index, int keyBytes) =>
        index.Paged is null || keyBytes > index.Budget.KeyBytesMax
            ? BytesPerKey : BytesPerKey + 2 * Math.Max(0, keyBytes - ShortKeyBytes);
}
