using System.Runtime;

namespace KvStore.Server.Memory;

/// <summary>
/// Keeps the full garbage collections of the server process in the background, because a blocking one stops the node
/// for a time that grows with its keys (docs/internals/decisions/pauses.md).
/// </summary>
/// <remarks>
/// The workstation collector's background thread exits after 20 idle seconds. In .NET 10, the collection that has to
/// start it again often blocks instead (dotnet/runtime#119383). Regular collections keep the thread alive.
/// </remarks>
internal static class BackgroundGcKeeper
{
    /// <summary>Below this size of the oldest generation, a blocking collection takes less than about 40 ms.</summary>
    internal const long LargeHeapBytes = 128 << 20;

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(15);

    /// <summary>
    /// Starts the periodic collections. This affects the whole process, so an embedded node does not call it.
    /// </summary>
    public static IDisposable Start()
    {
        // This mode prevents the blocking collections that fragmentation would cause. It has no effect if background
        // collection is disabled.
        GCSettings.LatencyMode = GCLatencyMode.SustainedLowLatency;
        return Ambient.Time.CreateTimer(static _ => CollectIfNeeded(), state: null, Interval, Interval);
    }

    internal static bool IsNeeded(GCLatencyMode mode, long oldestGenerationBytes) =>
        mode == GCLatencyMode.SustainedLowLatency && oldestGenerationBytes >= LargeHeapBytes;

    private static void CollectIfNeeded()
    {
        var bytes = GC.GetGCMemoryInfo().GenerationInfo[GC.MaxGeneration].SizeAfterBytes;
        if (!GCSettings.IsServerGC && IsNeeded(GCSettings.LatencyMode, bytes))
            GC.Collect(GC.MaxGeneration, GCCollectionMode.Forced, blocking: false);
    }
}
