using KvStore.Storage.Engine.Index.Paging;

namespace KvStore.Storage.Engine.Index;

/// <summary>The location at which the writer has found a key. It is valid until the index changes.</summary>
/// <param name="Entry">The key's entry in memory, or 0 if it has none.</param>
/// <param name="Partition">The key's partition if the key exists only there, and otherwise null.</param>
/// <param name="Paged">The key's version in that partition.</param>
internal readonly record struct KeyLocation(ulong Hash, int Entry, Partition? Partition = null,
    VersionSlot Paged = default);
