namespace KvStore.Bench.Suite.EtcdApi;

/// <summary>The options of <c>tools/bench --api etcd</c>.</summary>
internal sealed record EtcdApiOptions(double Gigabytes)
{
    public const string Usage = """
        With --api etcd, whose defaults are 3 rounds of 2 seconds with "64 256" callers:
          --gigabytes N                   --compaction: the size of the keyspace (default 10)
          --seconds N                     --compaction: how long to measure after the history is gone (default 30)
        """;

    /// <summary>Returns the benchmark that <c>--api</c> selects, or null without that option.</summary>
    /// <exception cref="UsageException">The API is unknown, or the options select two benchmarks.</exception>
    public static SuiteKind? TakeKind(Arguments arguments, string[] args)
    {
        var (api, compacts) = (arguments.Text("api"), args.Contains("--compaction"));
        if (compacts && api != "etcd") throw new UsageException("--compaction needs --api etcd");
        if (api is null) return null;
        if (api is not ("etcd" or "http")) throw new UsageException($"--api is '{api}'; expected etcd or http");
        if (args.Intersect(["--secure", "--transactions", "--against", "--peer"])
            .FirstOrDefault() is { } other)
            throw new UsageException($"--api cannot be combined with {other}");
        return api == "http" ? SuiteKind.HttpApi : compacts ? SuiteKind.EtcdCompaction : SuiteKind.EtcdApi;
    }

    /// <exception cref="UsageException">An argument is out of range.</exception>
    public static EtcdApiOptions Take(Arguments arguments) => new(arguments.Real("gigabytes", 10, 0.01, 200));
}
