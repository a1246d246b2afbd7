namespace KvStore.Bench;

/// <summary>The options for measuring how long events take to reach their watchers.</summary>
internal sealed record WatchBenchOptions
{
    public const string Usage = """
        Measures how long events take from the call of their write to their watchers, and prints one line of JSON.

        kvbench watch --endpoints 127.0.0.1:7101,127.0.0.1:7102 [options]

          --single N             watchers of one key each (default 1000)
          --all N                watchers of everything (default 10)
          --rate N               puts a second, spread over the watched keys (default 5000)
          --value-bytes N        at least 8 (default 100)
          --seconds N            measured time (default 5)
          --warm-up-seconds N    before it (default 10)

        Delivery is measured with one clock from before a put is called until each watcher has the event, so it includes the put.
        Exit codes: 0 measured and every event came to every watcher, 1 failed, 2 wrong usage.
        """;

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
        var arguments = new Arguments(args, null, []);
        var options = new WatchBenchOptions
        {
            Cluster = new ClusterAccess(arguments),
            Single = arguments.Integer("single", 1000, 0, 100_000),
            All = arguments.Integer("all", 10, 0, 10_000),
            Rate = arguments.Integer("rate", 5000, 1, 1_000_000),
            ValueBytes = arguments.Integer("value-bytes", 100, 8, 1 << 20),
            Seconds = arguments.Real("seconds", 5, 0.1, 3600),
            WarmUpSeconds = arguments.Real("warm-up-seconds", 10, 0, 3600),
        };
        arguments.RejectUnread("kvbench watch --help");
        return options.Single + options.All > 0
            ? options : throw new UsageException("--single and --all are 0: nobody watches");
    }
}
