namespace KvStore.Node.Memory;

/// <summary>The memory of the process that hosts a node. Thread-safe.</summary>
internal interface IMemoryGauge
{
    long LimitBytes { get; }

    long ResidentBytes { get; }

    /// <summary>
    /// The fraction of the memory limit that is in use, including uncollected garbage. The process is killed when the
    /// value reaches 1.
    /// </summary>
    double Fill { get; }

    /// <summary>The <see cref="Fill"/> that would remain if this much native memory were freed.</summary>
    double FillWithout(long nativeBytes) => Fill - (double)nativeBytes / LimitBytes;

    /// <summary>Collects all garbage and returns its memory to the operating system. It pauses the process.</summary>
    void Reclaim();
}
