using System.Numerics;

namespace KvStore.Storage.Engine;

/// <summary>What a store takes of memory besides its records.</summary>
internal static class FasterSizes
{
    /// <summary>The memory of a record in a hash table with <see cref="RecordsPerBucket"/>.</summary>
    public const int HashBytesPerRecord = FasterHashImage.BucketBytes / RecordsPerBucket;

    /// <summary>
    /// Entries of the hash table that share a bucket (a cache line) at best; more chain buckets, and reads slow down.
    /// </summary>
    private const int RecordsPerBucket = 4;
    /// <summary>
    /// A table of more than 16 MiB is filled this densely instead. Its chains of up to four buckets take about 11 bytes
    /// per record, where single buckets would take 16 to 32.
    /// </summary>
    private const int RecordsPerChain = 28, RoomyBucketsMax = 256 << 10;
    /// <summary>Memory for pages that are filled while held ones are written.</summary>
    private const int PagesLeft = 8;
    private const long HeldBytesMax = 32 << 20;

    /// <summary>
    /// Never fewer than the records were written with: each points to the one before it in the same bucket, so the
    /// chains of a table that was filled anew are whole only when its buckets are parts of the old ones.
    /// </summary>
    public static long BucketsFor(FasterOptions options, FasterManifest? last)
    {
        var wanted = last is null ? 0 : Math.Max(last.HashBuckets,
            Math.Max(Math.Min(last.Records / RecordsPerBucket, RoomyBucketsMax), last.Records / RecordsPerChain));
        return (long)BitOperations.RoundUpToPowerOf2((ulong)Math.Max(options.HashBuckets, wanted));
    }

    /// <summary>
    /// A table cannot grow while its store is open, so a node with a large index budget gives a sixteenth of it to the
    /// tables in advance. That shortens their chains during a large load, and their memory is touched only as it fills.
    /// </summary>
    public static long FirstBucketsFor(long indexBytes, int stores) =>
        Math.Min(1L << BitOperations.Log2((ulong)(indexBytes / 16 / stores / FasterHashImage.BucketBytes)),
            RoomyBucketsMax);

    /// <summary>By default, the index gets half of the memory, and four stores share the rest as page cache.</summary>
    public static long CachedLogBytesMax(FasterOptions options) => (options.Index?.LimitBytes ?? long.MaxValue) / 4;

    /// <summary>Pages that may wait for the disk at once.</summary>
    public static int HeldPagesMax(FasterOptions options) =>
        (int)Math.Clamp(FasterLogMemory.PagesOf(options) - PagesLeft, 0, HeldBytesMax / options.PageBytes);
}
