using System.CommandLine;

namespace KvStore.Bench;

/// <summary>The options for measuring how long events take to reach their watchers.</summary>
internal sealed record WatchBenchOptions
{
    public static readonly ToolCommand Line = ClusterAccess.NewCommand("watch", """
        Measures how long events take from the call of their write to their watchers, and prints one line of JSON.

        kvbench watch --endpoints 127.0.0.1:7101,127.0.0.1:7102 [options]

        Delivery is measured with one clock from before a put is called until each watcher has the event, so it includes the put.
        Exit codes: 0 measured and every event came to every watcher, 1 failed, 2 wrong usage.
        """);

    private static readonly Option<int>
        SingleOption = Line.Number("--single", 1000, 0, 100_000, "Watchers of one key each"),
        AllOption = Line.Number("--all", 10, 0, 10_000, "Watchers of all keys"),
        RateOption = Line.Number("--rate", 5000, 1, 1_000_000, "Puts per second, spread over the watched keys"),
        ValueBytesOption = Line.Number("--value-bytes", 100, 8, 1 << 20, "The size of a value");

    private static readonly Option<double>
        SecondsOption = Line.Number("--seconds", 5, 0.1, 3600, "The measured time"),
        WarmUpSecondsOption = Line.Number<double>("--warm-up-seconds", 10, 0, 3600, "The time before it");

    public required ClusterAccess Cluster { get; init; }

    public int Single { get; init; }

    public int All { get; init; }

    public int Rate { get; init; }

    public int ValueBytes { get; init; }

    public double Seconds { get; init; }

    public double WarmUpSeconds { get; init; }

    /// <exception cref="UsageException">An argument is unknown, missing or out of its limits.</exception>
    public static WatchBenchOptions Parse(string[] args)
    {
        var parsed = Line.ParseOrThrow(args);
        var options = new WatchBenchOptions
        {
            Cluster = new ClusterAccess(parsed),
            Single = parsed.GetValue(SingleOption),
            All = parsed.GetValue(AllOption),
            Rate = parsed.GetValue(RateOption),
            ValueBytes = parsed.GetValue(ValueBytesOption),
            Seconds = parsed.GetValue(SecondsOption),
            WarmUpSeconds = parsed.GetValue(WarmUpSecondsOption),
        };
        return options.Single + options.All > 0
            ? options : throw new UsageException("--single and --all are 0: nobody watches");
    }
}
