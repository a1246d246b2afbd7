using System.Globalization;
using System.Text.Json.Nodes;

namespace KvStore.Bench.Suite;

/// <summary>Measures transactions across ranges, and prints each result beside its target.</summary>
internal sealed class TransactionBench(Workspace workspace)
{
    private const int IndependentCallers = 256, ContendingCallers = 64;
    private const string P50 = "p50_us", P99 = "p99_us", Rate = "ops_per_second", Cpu = BenchReport.ServerCpuField;
    private readonly Measurements _measurements = new(workspace);
    private readonly SuiteOptions _options = workspace.Options;
    private readonly List<Round> _rounds = [];

    /// <summary>The reports of one round. A measurement that failed or was skipped is null.</summary>
    private sealed record Round(JsonNode? Put, JsonNode? Transfer, JsonNode? Transfers, JsonNode? EtcdTransfers,
        JsonNode? HotPair, LockRelease? Release);

    public void Run(TextWriter output)
    {
        var etcdVersion = _options.Etcd.Version;
        for (var round = 1; round <= _options.Rounds; round++)
        {
            Console.Error.WriteLine($"transactions, round {round}/{_options.Rounds}");
            _rounds.Add(RunRound(withEtcd: etcdVersion is not null));
        }
        TargetTable.Write(output, $"Transactions across ranges: {Environment.ProcessorCount} cores, "
            + $"{etcdVersion ?? "no etcd"}; medians of {_options.Rounds} rounds of {_options.Seconds} s; nodes that "
            + $"lead groups: {(int)_options.Leaders}.", Results());
    }

    private Round RunRound(bool withEtcd)
    {
        JsonNode? etcdTransfers = null;
        if (withEtcd)
        {
            using var etcd = ReferenceCluster.StartEtcd(workspace);
            etcdTransfers = _measurements.Measure(etcd.AwaitLeader(), "transfer", IndependentCallers);
        }
        using var cluster = LocalCluster.Start(workspace, workspace.Checkout, _options.BasePort);
        var ours = cluster.Target("session");
        return new Round(
            Transfers: _measurements.Measure(ours, "transfer", IndependentCallers),
            EtcdTransfers: etcdTransfers,
            Put: _measurements.Measure(ours, "put", 1),
            Transfer: _measurements.Measure(ours, "transfer", 1),
            HotPair: _measurements.Measure(ours, "hotpair", ContendingCallers),
            Release: new LockReleaseBench(cluster, cluster.Endpoints, workspace.Interrupted)
                .RunAsync().GetAwaiter().GetResult());
    }

    private IEnumerable<TargetResult> Results()
    {
        var latency = Median(r => (double?)r.Transfer?[P50] / (double?)r.Put?[P50]);
        yield return new("transfer between two groups, one caller",
            $"p50 {Text(Median(r => (double?)r.Transfer?[P50]))} µs, a put's "
            + $"{Text(Median(r => (double?)r.Put?[P50]))} µs, ratio {Text(latency, "N2")}",
            "ratio at most 4", latency is null ? null : latency <= 4);

        var throughput = Median(r => (double?)r.Transfers?[Rate] / (double?)r.EtcdTransfers?[Rate]);
        yield return new($"the same, {IndependentCallers} callers, no contention",
            $"{Text(Median(r => (double?)r.Transfers?[Rate]))} per second, etcd "
            + $"{Text(Median(r => (double?)r.EtcdTransfers?[Rate]))}, ratio {Text(throughput, "N2")}; server CPU "
            + $"time {Text(Median(r => (double?)r.Transfers?[Cpu]))} against "
            + $"{Text(Median(r => (double?)r.EtcdTransfers?[Cpu]))} µs each",
            "ratio at least 1", throughput is null ? null : throughput >= 1);

        var errors = _rounds.Sum(r => (long?)r.HotPair?["errors"] ?? 0);
        var failedRounds = _rounds.Count(r => r.HotPair is null);
        yield return new($"one hot pair of keys, {ContendingCallers} callers, RunAsync",
            $"{Text(Median(r => (double?)r.HotPair?[Rate]))} per second, p99 "
            + $"{Text(Median(r => (double?)r.HotPair?[P99] / 1000))} ms, "
            + (failedRounds > 0 ? $"{failedRounds} rounds failed" : $"{errors} calls failed"),
            "every call completes", errors + failedRounds == 0);

        var slowest = _rounds.Max(r => r.Release?.Time.TotalSeconds);
        yield return new("kill -9 of the coordinator's leader",
            $"{Text(Median(r => r.Release?.LockedKeys))} locked keys free after "
            + $"{Text(Median(r => r.Release?.Time.TotalSeconds), "N2")} s, at most {Text(slowest, "N2")} s",
            "within 2 s", slowest is null ? null : slowest <= 2);
    }

    private double? Median(Func<Round, double?> figure) =>
        _rounds.Select(figure).OfType<double>().ToList() is { Count: > 0 } values ? BenchTable.Median(values) : null;

    private static string Text(double? value, string format = "N0") =>
        value?.ToString(format, CultureInfo.InvariantCulture) ?? "n/a";
}
