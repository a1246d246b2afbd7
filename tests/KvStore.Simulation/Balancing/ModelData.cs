using KvStore.Node.Measures;
using KvStore.StateMachine.Placement;
using KvStore.Storage.Engine;

namespace KvStore.Simulation.Balancing;

/// <summary>
/// Models the contents of a keyspace as a sequence of cells, each with a size and a load. A cell represents many keys
/// that are never split apart. A cell's key is its index, encoded in three bytes.
/// </summary>
internal sealed class ModelData(int cells, int seed)
{
    private const int Buckets = 256;

    private readonly Random _random = new(seed);
    private readonly Dictionary<(int, int), RangeDistribution> _profiles = [];

    /// <summary>Prefix sums of size and load: element i is the total of all cells before cell i.</summary>
    private readonly double[] _bytes = new double[cells + 1], _load = new double[cells + 1];

    public int Cells => cells;

    public double TotalBytes => _bytes[cells];

    public static byte[] KeyOf(int cell) => [(byte)(cell >> 16), (byte)(cell >> 8), (byte)cell];

    public void SetBytes(Func<int, double> bytesOf) => Fill(_bytes, bytesOf);

    public void SetLoad(Func<int, double> loadOf) => Fill(_load, loadOf);

    /// <summary>Returns the index of the range's first cell, and the index after its last cell.</summary>
    public (int Start, int End) CellsOf(RangeDescriptor range) =>
        (CellOf(range.Start.Span), range.End.IsEmpty ? cells : CellOf(range.End.Span));

    public long BytesOf(RangeDescriptor range) => (long)Sum(_bytes, range);

    public double LoadOf(RangeDescriptor range) => Sum(_load, range);

    /// <summary>Samples the range as a leader does, and passes the samples through the real profiler.</summary>
    public RangeDistribution ProfileOf(RangeDescriptor range, ShardingRule rule)
    {
        var (start, end) = CellsOf(range);
        if (_profiles.TryGetValue((start, end), out var profile)) return profile;
        var buckets = new List<KeyBucket>();
        var bucketBytes = Math.Max(1, Sum(_bytes, range) / Buckets);
        for (var first = start; first < end;)
        {
            var next = Math.Clamp(CellAt(_bytes, _bytes[first] + bucketBytes) + 1, first + 1, end);
            buckets.Add(new KeyBucket(KeyOf(first), KeyOf(next - 1), (long)(_bytes[next] - _bytes[first])));
            first = next;
        }
        profile = RangeDistributionEstimator.OfSize(rule, buckets);
        if (LoadOf(range) is >= RangeLoadTracker.SampledRateMin and var load)
            profile = RangeDistributionEstimator.WithLoad(profile, rule, buckets,
            [
                .. Enumerable.Range(0, RequestSamples.Capacity)
                    .Select(_ => KeyOf(CellAt(_load, _load[start] + _random.NextDouble() * load))),
            ]);
        return _profiles[(start, end)] = profile;
    }

    private void Fill(double[] sums, Func<int, double> valueOf)
    {
        for (var cell = 0; cell < cells; cell++) sums[cell + 1] = sums[cell] + valueOf(cell);
        _profiles.Clear();
    }

    private double Sum(double[] sums, RangeDescriptor range)
    {
        var (start, end) = CellsOf(range);
        return sums[end] - sums[start];
    }

    /// <summary>Returns the index of the cell at which the cumulative sum exceeds the value.</summary>
    private int CellAt(double[] sums, double value)
    {
        var (low, high) = (0, cells - 1);
        while (low < high)
        {
            var middle = (low + high) >>> 1;
            if (sums[middle + 1] <= value) low = middle + 1;
            else high = middle;
        }
        return low;
    }

    private static int CellOf(ReadOnlySpan<byte> key) =>
        (key.Length > 0 ? key[0] << 16 : 0) | (key.Length > 1 ? key[1] << 8 : 0) | (key.Length > 2 ? key[2] : 0);
}
