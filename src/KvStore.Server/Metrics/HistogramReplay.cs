using System.Diagnostics.Metrics;
using KvStore.Node.Measures;

namespace KvStore.Server.Metrics;

/// <summary>
/// Copies one of the node's own histograms into an instrument. The OpenTelemetry SDK accepts only individual
/// measurements, which would put a lock on the request path. So before each export, this class records one value per
/// new measurement, chosen within its bucket such that both the counts and the sum match the original.
/// </summary>
internal sealed class HistogramReplay(Histogram<double> instrument, KeyValuePair<string, object?>[] labels)
{
    private readonly long[] _recorded = new long[DurationHistogram.Bounds.Length + 1];
    private double _recordedSum;

    public void CatchUp(DurationHistogram source)
    {
        var bounds = DurationHistogram.Bounds;
        var added = source.Read();
        var (lowestSum, room) = (0.0, 0.0);
        for (var i = 0; i < added.Length; i++)
        {
            added[i] -= _recorded[i];
            lowestSum += added[i] * Lowest(i);
            if (i < bounds.Length) room += added[i] * (bounds[i] - Lowest(i));
        }
        // Choose values that reproduce the original sum. Each value is placed at the same relative position between the
        // bounds of its bucket. If the sum is still too low with all values at their upper bounds, the rest is added to
        // the values of the last bucket, which has no upper bound.
        var excess = Math.Max(0, source.Sum.TotalSeconds - _recordedSum - lowestSum);
        var fraction = room > 0 ? Math.Min(1, excess / room) : 0;
        for (var i = 0; i < added.Length; i++)
        {
            if (added[i] == 0) continue;
            var value = i < bounds.Length
                ? Math.Min(bounds[i], Lowest(i) + fraction * (bounds[i] - Lowest(i)))
                : Lowest(i) + Math.Max(0, excess - room) / added[i];
            for (var n = 0L; n < added[i]; n++) instrument.Record(value, labels);
            _recorded[i] += added[i];
            _recordedSum += added[i] * value;
        }
    }

    private static double Lowest(int bucket) =>
        bucket == 0 ? 0 : Math.BitIncrement(DurationHistogram.Bounds[bucket - 1]);
}
