namespace KvStore.Node.Memory;

/// <summary>The memory of the process that hosts a node. Thread-safe.</summary>
internal interface IMemoryGauge
{
    long LimitBytes { get; }

    long ResidentBytes { get; }

    /// <summary>The part of <see cref="ResidentBytes"/> in the record caches of all nodes in the process.</summary>
    long CacheBytes { get; }

    /// <summary>The unused part of the limit. If the limit is the machine's memory, other programs reduce it.</summary>
    long AvailableBytes { get; }

    /// <summary>
    /// The fraction of the memory limit that is in use, including uncollected garbage but not the record caches. The
    /// process is killed when the value reaches 1.
    /// </summary>
    double Fill { get; }

    /// <summary>Collects all garbage and returns its memory to the operating system. It pauses the process.</summary>
    void Reclaim();
}
