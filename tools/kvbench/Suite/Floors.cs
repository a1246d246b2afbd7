namespace KvStore.Bench.Suite;

/// <summary>
/// The ratios to etcd that every change must keep. Each is about two thirds of the median of full runs, so that noise
/// cannot miss it. <see cref="CheckoutComparison"/> catches smaller regressions.
/// </summary>
internal sealed class Floors
{
    private static readonly Floor[] All =
    [
        new(LeaderPlacement.One, "session", "put", 256, Measure.Throughput, 8),
        new(LeaderPlacement.One, "session", "put", 256, Measure.ThroughputAgainstTxn64, 2.7),
        new(LeaderPlacement.One, "session", "get", 64, Measure.Throughput, 14),
        new(LeaderPlacement.One, "session", "get", 256, Measure.Throughput, 20),
        new(LeaderPlacement.One, "unary", "put", 64, Measure.Throughput, 2.2),
        new(LeaderPlacement.One, "unary", "put", 256, Measure.Throughput, 1.8),
        new(LeaderPlacement.One, "unary", "get", 64, Measure.Throughput, 3.5),
        new(LeaderPlacement.One, "unary", "get", 256, Measure.Throughput, 2.1),
        new(LeaderPlacement.One, "session", "put", 1, Measure.Latency, 0.85),
        new(LeaderPlacement.Spread, "session", "put", 64, Measure.Throughput, 2.8),
        new(LeaderPlacement.Spread, "session", "put", 256, Measure.Throughput, 5),
        new(LeaderPlacement.Spread, "unary", "put", 64, Measure.Throughput, 1.2),
        new(LeaderPlacement.Spread, "unary", "put", 256, Measure.Throughput, 1.4),
    ];

    private readonly List<(Floor Floor, double? Ratio)> _results = [];

    private enum Measure { Throughput, ThroughputAgainstTxn64, Latency }

    private sealed record Floor(LeaderPlacement Leaders, string Target, string Op, int Callers, Measure Measure,
        double Limit)
    {
        public string Name => $"{Target} {Op}, " + Measure switch
        {
            Measure.Throughput => "throughput", Measure.Latency => "p50", _ => "throughput against txn64",
        };

        /// <summary>A failed measurement has no ratio, and misses its floor.</summary>
        public bool IsKeptBy(double? ratio) => Measure == Measure.Latency ? ratio <= Limit : ratio >= Limit;
    }

    /// <summary>Takes the ratios of all floors that apply to a run with these leaders and callers.</summary>
    public void Add(BenchTable table, LeaderPlacement leaders, int[] callers)
    {
        if (!table.HasEtcd) return;
        foreach (var floor in All.Where(floor => floor.Leaders == leaders && callers.Contains(floor.Callers)))
        {
            _results.Add((floor, floor.Measure switch
            {
                Measure.Throughput => table.ThroughputRatio(floor.Target, floor.Op, floor.Callers),
                Measure.Latency => table.LatencyRatio(floor.Target, floor.Op, floor.Callers),
                _ => table.Txn64Ratio(floor.Target, floor.Callers),
            }));
        }
    }

    /// <summary>Prints each floor beside its measured ratio.</summary>
    /// <exception cref="BenchException">A floor was missed.</exception>
    public void Check(TextWriter output)
    {
        if (_results.Count == 0)
        {
            output.WriteLine("\nNo performance floor applies to the measurements of this run.");
            return;
        }
        output.WriteLine("\n| performance floor | callers | leading nodes | × etcd | floor | kept |");
        output.WriteLine("|---|---|---|---|---|---|");
        foreach (var (floor, ratio) in _results)
        {
            output.WriteLine($"| {floor.Name} | {floor.Callers} | {(int)floor.Leaders} "
                + $"| {(ratio is null ? "failed" : $"{ratio:F2}")} "
                + $"| {(floor.Measure == Measure.Latency ? "at most" : "at least")} {floor.Limit} "
                + $"| {(floor.IsKeptBy(ratio) ? "yes" : "no")} |");
        }
        if (_results.Count(result => !result.Floor.IsKeptBy(result.Ratio)) is > 0 and var missed)
            throw new BenchException($"{missed} of {_results.Count} performance floors were missed. "
                + "Repeat the run on a quiet machine to rule out noise.");
    }
}
