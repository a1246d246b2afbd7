using KvStore.Storage.Engine.Index.Paging;

namespace KvStore.Storage.Engine.Index;

/// <summary>The location at which the writer has found a key. It is valid until the index changes.</summary>
/// <param name="Entry">The key's entry in memory, or 0 if it has none.</param>
/// <param name="Partition">The partition of index pages that contains the key, if the key is not in memory. Otherwise
/// null.</param>
/// <param name="Paged">The key's version in that partition.</param>
internal readonly record struct KeyLocation(ulong Hash, int Entry, Partition? Partition = null,
    VersionSlot Paged = default);
