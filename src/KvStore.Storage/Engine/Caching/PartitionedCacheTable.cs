using System.Numerics;

namespace KvStore.Storage.Engine.Caching;

/// <summary>
/// The hash table of a <see cref="CacheShard"/>. It consists of small tables that grow and shrink one at a time, so the
/// time for which a resize holds the shard's lock does not depend on the size of the cache. Not thread-safe.
/// </summary>
/// <param name="capacityBytes">The capacity of the shard.</param>
internal sealed class PartitionedCacheTable(long capacityBytes)
{
    private const int CapacityBytesPerPart = 2 << 20, PartsMax = 4096;

    private readonly CacheTable[] _parts =
    [
        .. Enumerable.Range(0, 1 << BitOperations.Log2((ulong)Math.Min(capacityBytes / CapacityBytesPerPart, PartsMax)))
            .Select(static _ => new CacheTable()),
    ];

    public int Count { get; private set; }
    public long Bytes { get; private set; }

    /// <summary>The lowest bits of a hash select the part, and the highest bits select its slot.</summary>
    public CacheTable PartOf(uint hash) => _parts[hash & (_parts.Length - 1)];

    public void Add(CacheEntry entry, uint hash)
    {
        var part = PartOf(hash);
        var before = part.Bytes;
        part.Add(entry, hash);
        (Count, Bytes) = (Count + 1, Bytes + part.Bytes - before);
    }

    public void Remove(CacheEntry entry, uint hash)
    {
        PartOf(hash).Remove(entry, hash);
        Count--;
    }

    public void ShrinkIfSparse(uint hash)
    {
        var part = PartOf(hash);
        var before = part.Bytes;
        part.ShrinkIfSparse();
        Bytes += part.Bytes - before;
    }

    /// <summary>Removes all entries, and frees the memory.</summary>
    public void Clear()
    {
        if (Bytes == 0) return;
        foreach (var part in _parts) part.Clear();
        (Count, Bytes) = (0, 0);
    }
}
