namespace KvStore.Storage.Engine.Index.Paging;

internal enum MergeKind
{
    /// <summary>
    /// Merges a partition's smaller runs (sorted sequences of index pages). If the merge includes the oldest run,
    /// tombstones are dropped.
    /// </summary>
    Tiered,
    /// <summary>
    /// Like <see cref="Tiered"/>, but keeps all tombstones, because a later batch may contain older versions.
    /// </summary>
    Unordered,
    /// <summary>Merges all runs, and drops the tombstones.</summary>
    Whole,
}
