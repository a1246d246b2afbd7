namespace KvStore.Bench.Suite.Ycsb;

/// <summary>The options of <c>tools/bench --workload</c> and <c>--sweep</c>.</summary>
/// <param name="Rate">The operations per second of an open loop, or null for a closed loop.</param>
internal sealed record YcsbOptions(Workload[] Workloads, double? Rate, double RateMax, string? ChartFile)
{
    public const double RateLimit = 10_000_000;
    private const double FirstSweepRate = 500;

    public static YcsbOptions AllWorkloads { get; } = new(Workload.All, null, RateLimit, null);

    public static Workload[] WorkloadsNamed(string names) =>
        names == "all" ? Workload.All : [.. names.Split([' ', ',']).Distinct().Select(Named)];

    /// <exception cref="UsageException">An option does not suit a sweep.</exception>
    public YcsbOptions ForSweep()
    {
        if (Workloads.Length > 1) throw new UsageException("--sweep draws one workload, but --workload names several");
        if (ChartFile is { } chart && (chart.Length == 0 || Directory.Exists(chart)
            || !Directory.Exists(Path.GetDirectoryName(Path.GetFullPath(chart)))))
            throw new UsageException($"--chart is '{chart}'; expected a file in an existing directory");
        var first = Rate ?? FirstSweepRate;
        return RateMax >= first ? this with { Rate = first }
            : throw new UsageException($"--rate-max {RateMax}: expected at least the first rate, {first}");
    }

    private static Workload Named(string name) => Array.Find(Workload.All, workload => workload.Name == name)
        ?? throw new UsageException($"--workload contains '{name}'; expected a, b, c, d, e or f, or only all");
}
