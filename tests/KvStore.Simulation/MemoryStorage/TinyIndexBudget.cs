using KvStore.Storage.Engine;

namespace KvStore.Simulation.MemoryStorage;

/// <summary>
/// Creates a memory budget for the key index that is so small that a few dozen keys fill several partitions, and only a
/// few pages are cached.
/// </summary>
public static class TinyIndexBudget
{
    /// <summary>The size of an index page. Keys that are longer than a quarter of a page stay in memory.</summary>
    public const int PageBytes = 128;

    public static IndexBudget Create(int partitionPages = 2, bool readsInBackground = false) => new(12 << 10)
    {
        PageBytes = PageBytes, PartitionPages = partitionPages, StepKeys = 4, HistoryBytesMin = 2 << 10,
        ReadsInBackground = readsInBackground,
    };
}
