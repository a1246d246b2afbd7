using KvStore.Node.Memory;

namespace KvStore.Server.Memory;

/// <summary>
/// Keeps the server program from reaching its GC heap hard limit, at which the runtime can abort without reporting an
/// exception. The limit exists to bound garbage, so it is doubled while live data nearly fills the heap. If the live
/// data keeps growing although the node refuses work, the node fails with an ordinary exception. Thread-safe.
/// </summary>
/// <param name="process">The gauge that has set the limit.</param>
internal sealed class HeapReserve(IMemoryGauge process) : IMemoryGauge
{
    /// <summary>
    /// Thresholds, as fractions of the original heap limit. The limit stays doubled while the live data or the
    /// committed heap is at least <see cref="OpenFrom"/>. The node fails when the live data reaches
    /// <see cref="FatalFrom"/>.
    /// </summary>
    private const double OpenFrom = 0.8, FatalFrom = 1.25;

    private readonly Lock _lock = new();
    private readonly long _heapBytes = GC.GetGCMemoryInfo().TotalAvailableMemoryBytes;
    /// <summary>
    /// The doubled heap limit, or null if the heap has no limit. It is boxed in advance, so that <see cref="Open"/>
    /// allocates nothing.
    /// </summary>
    private readonly object? _raisedBytes =
        GC.GetConfigurationVariables()["GCHeapHardLimit"] is long bytes and > 0 ? 2 * (ulong)bytes : null;

    public long LimitBytes => process.LimitBytes;

    public long ResidentBytes => process.ResidentBytes;

    public long CacheBytes => process.CacheBytes;

    public long AvailableBytes => process.AvailableBytes;

    public double Fill => process.Fill;

    public void Open()
    {
        if (_raisedBytes is not null) SetLimit(_raisedBytes);
    }

    /// <exception cref="InsufficientMemoryException">The live data is far above the limit.</exception>
    public void Reclaim()
    {
        Open();
        process.Reclaim();
        if (_raisedBytes is null) return;
        var live = GC.GetTotalMemory(forceFullCollection: false);
        if (live >= FatalFrom * _heapBytes)
            throw new InsufficientMemoryException(
                $"The heap has {live >> 20} MiB of live data, but the memory limit is {LimitBytes >> 20} MiB.");
        if (Math.Max(live, GC.GetGCMemoryInfo().TotalCommittedBytes) >= OpenFrom * _heapBytes) return;
        try
        {
            SetLimit((ulong)_heapBytes);
        }
        catch (InvalidOperationException)
        {
            // The heap has outgrown the original limit again since the collection, so keep the doubled limit.
            Open();
        }
    }

    private void SetLimit(object bytes)
    {
        lock (_lock)
        {
            AppContext.SetData("GCHeapHardLimit", bytes);
            GC.RefreshMemoryLimit();
        }
    }
}
