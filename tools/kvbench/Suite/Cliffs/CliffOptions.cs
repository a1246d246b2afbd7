namespace KvStore.Bench.Suite.Cliffs;

/// <summary>The options of <c>tools/bench --cliffs</c>.</summary>
internal sealed record CliffOptions(int Rounds, double Seconds, int Groups, int Ranges, int Pairs, int DeletedKeys,
    double Gigabytes, double PauseSeconds)
{
    public const string Usage = """
        With --cliffs, whose defaults are 3 rounds of 2 seconds, and which exits with code 1 if a target is missed:
          --quick                         reduces rounds, durations and data, so that all rows take about 5 minutes
          --rows "counters queue"         the rows to measure (default all): counters, stream, queue, scheduler,
                                          limiter, enqueue, stock, patch, semaphore, ranges, puts, cpu, deleted,
                                          pauses and standby
          --groups N, --ranges N          ranges: the groups of both clusters, and the ranges of the large
                                          one (default 16 and 1024)
          --against DIR|RELEASE           cpu: the baseline (default 0.2.0)
          --pairs N                       cpu: pairs of measurements (default 11)
          --deleted-keys N                deleted: the keys before the first live key (default 300000)
          --gigabytes N                   pauses: the data on each node (default 10); standby uses at most 5
          --pause-seconds N               pauses: the duration of the load (default 600); standby uses at most 60
        """;

    /// <summary>The sizes that the targets name.</summary>
    private static readonly CliffOptions Full = new(Rounds: 3, Seconds: 2, Groups: 16, Ranges: 1024, Pairs: 11,
        DeletedKeys: 300_000, Gigabytes: 10, PauseSeconds: 600);

    private static readonly CliffOptions Quick =
        Full with { Rounds = 1, Seconds = 1, Pairs = 3, Gigabytes = 0.25, PauseSeconds = 20 };

    public CliffRow[] Rows { get; init; } = [];

    /// <exception cref="UsageException">An argument is out of range.</exception>
    public static CliffOptions Take(Arguments arguments)
    {
        var defaults = arguments.Has("quick") ? Quick : Full;
        return new(
            Rounds: arguments.Integer("rounds", defaults.Rounds, 1, 1000),
            Seconds: arguments.Real("seconds", defaults.Seconds, 0.1, 60),
            Groups: arguments.Integer("groups", defaults.Groups, 5, 64),
            Ranges: arguments.Integer("ranges", defaults.Ranges, 70, 1024),
            Pairs: arguments.Integer("pairs", defaults.Pairs, 1, 1000),
            DeletedKeys: arguments.Integer("deleted-keys", defaults.DeletedKeys, 1, 10_000_000),
            Gigabytes: arguments.Real("gigabytes", defaults.Gigabytes, 0.001, 1000),
            PauseSeconds: arguments.Real("pause-seconds", defaults.PauseSeconds, 0.1, 86_400))
        {
            Rows = arguments.Subset<CliffRow>("rows"),
        };
    }

    /// <summary>Describes each size that is below its default and affects a selected row.</summary>
    public IEnumerable<string> Reductions()
    {
        (string Name, double Value, double Default, CliffRow? Row)[] sizes =
        [
            ("rounds", Rounds, Full.Rounds, null), ("seconds", Seconds, Full.Seconds, null),
            ("groups", Groups, Full.Groups, CliffRow.Ranges), ("ranges", Ranges, Full.Ranges, CliffRow.Ranges),
            ("pairs", Pairs, Full.Pairs, CliffRow.Cpu),
            ("deleted-keys", DeletedKeys, Full.DeletedKeys, CliffRow.Deleted),
            ("gigabytes", Gigabytes, Full.Gigabytes, CliffRow.Pauses),
            ("pause-seconds", PauseSeconds, Full.PauseSeconds, CliffRow.Pauses),
        ];
        return
            from size in sizes
            where size.Value < size.Default && (size.Row is not { } row || Rows.Contains(row))
            select $"--{size.Name} {size.Value} instead of {size.Default}";
    }
}
