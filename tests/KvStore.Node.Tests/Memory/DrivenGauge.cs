using KvStore.Node.Memory;
using KvStore.Storage.Engine.Caching;

namespace KvStore.Node.Tests.Memory;

/// <summary>A process whose live data and garbage a test sets, as fractions of its limit.</summary>
internal sealed class DrivenGauge : IMemoryGauge
{
    public double Live { get; set; }
    public double Garbage { get; set; }
    /// <summary>A cache whose memory is part of the process.</summary>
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
