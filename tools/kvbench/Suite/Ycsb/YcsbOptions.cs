namespace KvStore.Bench.Suite.Ycsb;

/// <summary>The options of <c>tools/bench --workload</c> and <c>--sweep</c>.</summary>
/// <param name="Rate">The operations per second of an open loop, or null for a closed loop.</param>
internal sealed record YcsbOptions(Workload[] Workloads, double? Rate, double RateMax, string? ChartFile)
{
    public const string Usage = """
        With --workload, whose defaults are 3 rounds of 2 seconds with 64 callers and spread leaders:
          --workload "a b c d e f"        one or more workloads, or all
          --rate N                        starts N operations per second (open loop) instead of using --callers

        With --sweep, whose defaults are workload a, 5 seconds per rate and spread leaders:
          --rate N, --rate-max N          the first rate (default 500), and the highest rate to try
          --chart FILE                    the SVG file to write (default artifacts/latency.svg)
        """;

    private const double RateLimit = 10_000_000, FirstSweepRate = 500;

    public static YcsbOptions AllWorkloads { get; } = new(Workload.All, null, RateLimit, null);

    /// <exception cref="UsageException">An argument is unknown or out of range.</exception>
    public static YcsbOptions Take(Arguments arguments, SuiteKind kind)
    {
        var names = arguments.Text("workload") ?? "a";
        var workloads = names == "all" ? Workload.All : [.. names.Split([' ', ',']).Distinct().Select(Named)];
        var rate = arguments.Real("rate", 0, 1, RateLimit);
        var options = AllWorkloads with { Workloads = workloads, Rate = rate > 0 ? rate : null };
        if (kind != SuiteKind.Sweep) return options;
        if (workloads.Length > 1) throw new UsageException("--sweep draws one workload, but --workload names several");
        var chart = arguments.Text("chart");
        if (chart is not null && (chart.Length == 0 || Directory.Exists(chart)
            || !Directory.Exists(Path.GetDirectoryName(Path.GetFullPath(chart)))))
            throw new UsageException($"--chart is '{chart}'; expected a file in an existing directory");
        return options with
        {
            Rate = options.Rate ?? FirstSweepRate, ChartFile = chart,
            RateMax = arguments.Real("rate-max", RateLimit, options.Rate ?? FirstSweepRate, RateLimit),
        };
    }

    private static Workload Named(string name) => Array.Find(Workload.All, workload => workload.Name == name)
        ?? throw new UsageException($"--workload contains '{name}'; expected a, b, c, d, e or f, or only all");
}
