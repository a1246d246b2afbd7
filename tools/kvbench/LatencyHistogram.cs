using System.Diagnostics;
using System.Numerics;

namespace KvStore.Bench;

/// <summary>
/// Counts durations in buckets that are at most 3% wide. It is thread-safe, but optimized for use from one CPU.
/// </summary>
internal sealed class LatencyHistogram
{
    private const int SubBits = 5;
    private const int SubCount = 1 << SubBits;
    private readonly long[] _buckets = new long[(64 - SubBits) * SubCount];

    private long _count;

    /// <summary>The number of recorded durations.</summary>
    public long Count => Interlocked.Read(ref _count);

    /// <param name="ticks">The duration in stopwatch ticks.</param>
    public void Record(long ticks)
    {
        Interlocked.Increment(ref _buckets[BucketOf((ulong)ticks)]);
        Interlocked.Increment(ref _count);
    }

    public void AddTo(LatencyHistogram total)
    {
        total._count += Count;
        for (var i = 0; i < _buckets.Length; i++) total._buckets[i] += _buckets[i];
    }

    /// <summary>Returns a quantile in microseconds, rounded up to the upper bound of its bucket.</summary>
    public double Microseconds(double part)
    {
        var rank = (long)Math.Ceiling(_buckets.Sum() * part);
        if (rank == 0) return 0;
        for (var i = 0; i < _buckets.Length; i++)
        {
            rank -= _buckets[i];
            if (rank <= 0) return Math.Round(UpperEnd(i) * 1e6 / Stopwatch.Frequency, 1);
        }
        throw new InvalidOperationException("The histogram changed while it was read.");
    }

    internal static int BucketOf(ulong ticks)
    {
        if (ticks < SubCount) return (int)ticks;
        var shift = BitOperations.Log2(ticks) - SubBits;
        return ((shift + 1) << SubBits) + (int)(ticks >> shift) - SubCount;
    }

    internal static ulong UpperEnd(int bucket)
    {
        if (bucket < SubCount) return (ulong)bucket;
        var shift = (bucket >> SubBits) - 1;
        return (((ulong)((bucket & (SubCount - 1)) + SubCount) + 1) << shift) - 1;
    }
}
