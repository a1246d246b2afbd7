using KvStore.Raft;

namespace KvStore.Node.Measures;

/// <summary>Slow syncs of the write-ahead log that followed each other closely.</summary>
internal readonly record struct SlowSyncPeriod(MonotonicTime Begin, MonotonicTime End, int Syncs, TimeSpan Longest)
{
    /// <summary>Whether the period consists of a single sync that is still in progress.</summary>
    public bool IsRunning { get; init; }
}
