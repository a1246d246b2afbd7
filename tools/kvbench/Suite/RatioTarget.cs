namespace KvStore.Bench.Suite;

/// <summary>A limit on the ratio of two figures.</summary>
/// <param name="Name">The row's description, which names both loads.</param>
/// <param name="Limit">Null for a ratio that is only reported.</param>
internal sealed record RatioTarget(string Name, string Unit, double? Limit)
{
    /// <summary>The figure that <see cref="MeasureAsync"/> compares.</summary>
    private Func<LoadResult, double> Figure { get; init; } = result => result.ServerMicroseconds;

    /// <summary>Whether the limit is a minimum instead of a maximum.</summary>
    private bool IsMinimum { get; init; }

    private string Text => Limit is null ? "none" : $"at {(IsMinimum ? "least" : "most")} {Limit} times";

    public static RatioTarget Cpu(string loads, double? ratioMax = null) =>
        new($"server CPU time of {loads}", "µs", ratioMax);

    public static RatioTarget P50(string loads, double? ratioMax = null) =>
        new($"one caller's p50 of {loads}", "µs", ratioMax) { Figure = result => 1000 * result.P50 };

    public static RatioTarget P99(string loads, double ratioMax) =>
        new($"p99 of {loads}", "ms", ratioMax) { Figure = result => result.P99 };

    public static RatioTarget Rate(string loads, double? ratioMin = null) =>
        new($"rate of {loads}", "per second", ratioMin) { Figure = result => result.PerSecond, IsMinimum = true };

    public async Task<TargetResult> MeasureAsync(Workspace workspace, int callers, MeasuredLoad load,
        MeasuredLoad baseline)
    {
        await MeasuredLoad.MeasureInTurnAsync(workspace, callers, load, baseline);
        return Of(load, baseline);
    }

    public TargetResult Of(MeasuredLoad load, MeasuredLoad baseline) =>
        Of(load.RatioTo(baseline, Figure), load.Median(Figure), baseline.Median(Figure));

    public TargetResult Of(double ratio, double figure, double baseline) =>
        new(Name, $"{ratio:N2} times: {figure:N1} against {baseline:N1} {Unit}", null, Text,
            Limit is null ? null : IsMinimum ? ratio >= Limit : ratio <= Limit);

    public TargetResult Without(string missing) => new(Name, $"not measured without {missing}", null, Text, null);
}
