namespace KvStore.Bench.Suite;

/// <summary>
/// The minimum ratios to etcd ("floors") that every change must maintain. Each is about two thirds of the median of
/// full runs, so that noise does not cause a failure. <see cref="CheckoutComparison"/> catches smaller regressions. The
/// floors apply to one reference release of etcd. With any other release, only a failed measurement counts as a miss.
/// </summary>
internal sealed class Floors
{
    private const string Reference = "etcd 3.4";

    private static readonly Floor[] All =
    [
        new(LeaderPlacement.One, "session", "put", 256, Measure.Throughput, 8),
        new(LeaderPlacement.One, "session", "put", 256, Measure.ThroughputAgainstTxn64, 2.7),
        new(LeaderPlacement.One, "session", "get", 64, Measure.Throughput, 9.4),
        new(LeaderPlacement.One, "session", "get", 256, Measure.Throughput, 15),
        new(LeaderPlacement.One, "unary", "put", 64, Measure.Throughput, 2.2),
        new(LeaderPlacement.One, "unary", "put", 256, Measure.Throughput, 1.8),
        new(LeaderPlacement.One, "unary", "get", 64, Measure.Throughput, 1.6),
        new(LeaderPlacement.One, "unary", "get", 256, Measure.Throughput, 1.9),
        new(LeaderPlacement.One, "session", "put", 1, Measure.Latency, 0.85),
        new(LeaderPlacement.Spread, "session", "put", 64, Measure.Throughput, 2.8),
        new(LeaderPlacement.Spread, "session", "put", 256, Measure.Throughput, 5),
        new(LeaderPlacement.Spread, "unary", "put", 64, Measure.Throughput, 1.2),
        new(LeaderPlacement.Spread, "unary", "put", 256, Measure.Throughput, 1.4),
    ];

    private readonly List<(Floor Floor, double? Ratio)> _results = [];
    private bool _isReference;

    private enum Measure { Throughput, ThroughputAgainstTxn64, Latency }

    private sealed record Floor(LeaderPlacement Leaders, string Target, string Op, int Callers, Measure Measure,
        double Limit)
    {
        public string Name => $"{Target} {Op}, " + Measure switch
        {
            Measure.Throughput => "throughput", Measure.Latency => "p50", _ => "throughput against txn64",
        };
    }

    /// <summary>
    /// Records the measured ratio for each floor that applies to this leader placement and these numbers of callers.
    /// </summary>
    public void Add(BenchTable table, LeaderPlacement leaders, int[] callers, string? etcdVersion)
    {
        if (etcdVersion is null) return;
        _isReference = etcdVersion.StartsWith($"{Reference}.", StringComparison.Ordinal);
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
                + $"| {IsKept(floor, ratio) switch { true => "yes", false => "no", null => $"needs {Reference}" }} |");
        }
        if (_results.Count(result => IsKept(result.Floor, result.Ratio) == false) is > 0 and var missed)
            throw new BenchException($"{missed} of {_results.Count} performance floors were missed. "
                + "Repeat the run on a quiet machine to rule out noise.");
    }

    /// <summary>
    /// Returns whether a ratio meets its floor, or null if the floor does not apply to this release of etcd. A failed
    /// measurement has no ratio and counts as a miss.
    /// </summary>
    private bool? IsKept(Floor floor, double? ratio) => ratio is null ? false : !_isReference ? null
        : floor.Measure == Measure.Latency ? ratio <= floor.Limit : ratio >= floor.Limit;
}
