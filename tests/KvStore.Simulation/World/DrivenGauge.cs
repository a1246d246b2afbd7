using KvStore.Node.Memory;
using KvStore.Storage.Engine.Caching;

namespace KvStore.Simulation.World;

/// <summary>
/// A fake memory gauge. A test sets the amounts of live data and garbage, as fractions of the memory limit.
/// </summary>
public sealed class DrivenGauge : IMemoryGauge
{
    public double Live { get; set; }
    public double Garbage { get; set; }
    /// <summary>A record cache whose size is added to the reported resident memory.</summary>
    public RecordCache? Cache { get; set; }
    public double OtherPrograms { get; set; }
    public int Collections { get; private set; }

    public long LimitBytes { get; init; } = 1L << 30;
    public long ResidentBytes => (long)(Fill * LimitBytes) + CacheBytes;
    public long CacheBytes => Cache?.Bytes ?? 0;
    public long AvailableBytes => (long)((1 - OtherPrograms) * LimitBytes) - ResidentBytes;
    public double Fill => Live + Garbage;

    public void Reclaim() => (Garbage, Collections) = (0, Collections + 1);
}
