namespace KvStore.Bench.Suite;

/// <summary>An upper limit on the ratio of two figures.</summary>
/// <param name="Name">The row's description, which names both loads.</param>
/// <param name="Limit">Null for a ratio that is only reported.</param>
internal sealed record RatioTarget(string Name, string Unit, double? Limit)
{
    public static RatioTarget Cpu(string loads, double? ratioMax = null) =>
        new($"server CPU time of {loads}", "µs", ratioMax);

    /// <summary>Compares the servers' CPU time per operation.</summary>
    public TargetResult Of(MeasuredLoad load, MeasuredLoad baseline) =>
        Of(load.RatioTo(baseline, round => round.ServerMicroseconds), load.Throughput.ServerMicroseconds,
            baseline.Throughput.ServerMicroseconds);

    public TargetResult Of(List<(double Ours, double Other)> pairs) =>
        Of(BenchTable.Median(pairs.Select(pair => pair.Ours / pair.Other)),
            BenchTable.Median(pairs.Select(pair => pair.Ours)), BenchTable.Median(pairs.Select(pair => pair.Other)));

    public TargetResult Of(double ratio, double figure, double baseline) =>
        new(Name, $"{ratio:N2} times: {figure:N1} against {baseline:N1} {Unit}",
            Limit is null ? "none" : $"at most {Limit} times", Limit is null ? null : ratio <= Limit);
}
