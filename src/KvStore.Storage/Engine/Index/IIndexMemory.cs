namespace KvStore.Storage.Engine.Index;

/// <summary>Memory that counts against an <see cref="IndexBudget"/>. Any thread may read these estimates.</summary>
internal interface IIndexMemory
{
    /// <summary>The memory that cannot be evicted.</summary>
    long ResidentBytes { get; }

    /// <summary>The part of <see cref="ResidentBytes"/> that only a compaction can free.</summary>
    long HistoryBytes { get; }
}
