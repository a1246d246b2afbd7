using System.Diagnostics;

namespace KvStore.Storage.FileSystem;

/// <summary>
/// Measures one disk wait, and adds it to the calling thread's total when disposed. Stall reports read that total.
/// Measurements must not be nested.
/// </summary>
public readonly ref struct DiskWait
{
    [ThreadStatic] private static TimeSpan _total;

    private readonly long _start;

    private DiskWait(long start) => _start = start;

    /// <summary>How long the calling thread has waited for the disk since it started.</summary>
    public static TimeSpan TotalOfThread => _total;

#pragma warning disable RS0030 // The time is only reported. Nothing depends on it, so simulations stay deterministic.
    public static DiskWait Begin() => new(Stopwatch.GetTimestamp());

    public void Dispose() => _total += Stopwatch.GetElapsedTime(_start);
#pragma warning restore RS0030
}
