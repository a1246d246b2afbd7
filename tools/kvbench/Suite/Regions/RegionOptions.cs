namespace KvStore.Bench.Suite.Regions;

/// <summary>The options of <c>tools/bench --regions</c>.</summary>
internal sealed record RegionOptions(int Rounds, double Seconds, int Rate, int Mebibytes, double JitterSeconds)
{
    public const string Usage = """
        With --regions, whose defaults are 3 rounds of 3 seconds, and which exits with code 1 if a target is missed:
          --quick                         reduces rounds, durations and data, so that all rows take under 4 minutes
          --rows "budgets loss"           the rows to measure (default all): budgets, puts, bulk, jitter and loss
          --rate N                        budgets and jitter: background puts per second (default 1000)
          --mebibytes N                   bulk: the data that is copied, moved and backed up (default 512)
          --jitter-seconds N              jitter: the duration (default 600)
        """;

    private static readonly RegionOptions Full =
        new(Rounds: 3, Seconds: 3, Rate: 1000, Mebibytes: 512, JitterSeconds: 600);

    private static readonly RegionOptions Quick =
        Full with { Rounds = 1, Seconds = 1, Mebibytes = 128, JitterSeconds = 20 };

    public RegionRow[] Rows { get; init; } = [];

    /// <exception cref="UsageException">An argument is out of range.</exception>
    public static RegionOptions Take(Arguments arguments)
    {
        var defaults = arguments.Has("quick") ? Quick : Full;
        return new(
            Rounds: arguments.Integer("rounds", defaults.Rounds, 1, 1000),
            Seconds: arguments.Real("seconds", defaults.Seconds, 0.1, 60),
            Rate: arguments.Integer("rate", defaults.Rate, 1, 10_000),
            Mebibytes: arguments.Integer("mebibytes", defaults.Mebibytes, 1, 4096),
            JitterSeconds: arguments.Real("jitter-seconds", defaults.JitterSeconds, 0.1, 86_400))
        {
            Rows = arguments.Subset<RegionRow>("rows"),
        };
    }

    /// <summary>Describes each size that is below its default, with the selected rows that it affects.</summary>
    public IEnumerable<string> Reductions()
    {
        (string Name, double Value, double Default, RegionRow[] Rows)[] sizes =
        [
            ("rounds", Rounds, Full.Rounds, [RegionRow.Puts, RegionRow.Bulk]),
            ("seconds", Seconds, Full.Seconds, [RegionRow.Budgets, RegionRow.Puts]),
            ("rate", Rate, Full.Rate, [RegionRow.Budgets, RegionRow.Jitter]),
            ("mebibytes", Mebibytes, Full.Mebibytes, [RegionRow.Bulk]),
            ("jitter-seconds", JitterSeconds, Full.JitterSeconds, [RegionRow.Jitter]),
        ];
        return
            from size in sizes
            let rows = string.Join(" and ", size.Rows.Intersect(Rows)).ToLowerInvariant()
            where size.Value < size.Default && rows.Length > 0
            select $"--{size.Name} {size.Value} instead of {size.Default} ({rows})";
    }
}
