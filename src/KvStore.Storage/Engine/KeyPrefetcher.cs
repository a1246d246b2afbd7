using System.Runtime.InteropServices;
using KvStore.Raft;
using KvStore.Storage.Engine.Index;

namespace KvStore.Storage.Engine;

/// <summary>
/// Prefetches the memory that a batch of writes will use, across any number of ranges. A put follows a chain of
/// references from its range to the key's newest version, and in a group with many ranges most of them cause cache
/// misses. Each pass follows one reference for all keys, so that the misses overlap. Only the apply thread may use this
/// class.
/// </summary>
public static class KeyPrefetcher
{
    /// <param name="stores">The range of each key.</param>
    /// <param name="hashes">The <see cref="RangeStore.HashOf"/> of each key.</param>
    public static void Fetch(ReadOnlySpan<RangeStore> stores, ReadOnlySpan<ulong> hashes)
    {
        Invariant.That(stores.Length == hashes.Length && hashes.Length <= RangeStore.TouchedMax);
        for (int i = 0; i < stores.Length; i++)
        {
            stores[i].KeysTouched++;
            stores[i].Index.Tables.Map.FetchShard(hashes[i]);
        }
        for (int i = 0; i < stores.Length; i++)
        {
            var tables = stores[i].Index.Tables;
            tables.Map.Fetch(hashes[i]);
            if (i > 0 && stores[i] == stores[i - 1]) continue;
            tables.Versions.FetchNext();
            tables.Entries.FetchNext();
            tables.Journal.FetchNext();
        }
        Span<int> entries = stackalloc int[hashes.Length];
        for (int i = 0; i < stores.Length; i++)
        {
            var tables = stores[i].Index.Tables;
            if (tables.Map.Find(hashes[i]).Next(out entries[i])) CacheLine.Fetch(ref tables.Entries[entries[i]]);
            if (i == 0 || stores[i] != stores[i - 1]) Fetch(stores[i].Bounds);
        }
        for (int i = 0; i < stores.Length; i++)
        {
            var tables = stores[i].Index.Tables;
            ref var entry = ref tables.Entries[entries[i]];
            CacheLine.Fetch(ref tables.Versions[entry.Newest]);
            tables.Keys.Fetch(entry.Key);
        }
    }

    /// <summary>Prefetches the start and end keys that <see cref="KeyBounds.Contains"/> reads.</summary>
    public static void Fetch(KeyBounds bounds)
    {
        if (!bounds.Start.IsEmpty) CacheLine.Fetch(ref MemoryMarshal.GetReference(bounds.Start.Span));
        if (!bounds.End.IsEmpty) CacheLine.Fetch(ref MemoryMarshal.GetReference(bounds.End.Span));
    }
}
