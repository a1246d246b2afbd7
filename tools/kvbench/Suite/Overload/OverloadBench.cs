using System.Diagnostics;
using KvStore.Bench.Stores;
using KvStore.Client;

namespace KvStore.Bench.Suite.Overload;

/// <summary>Offers a new cluster a multiple of its capacity, beside a modest client.</summary>
/// <param name="factor">The multiple.</param>
internal sealed class OverloadBench(Workspace workspace, OverloadApi api, int factor)
{
    private const double SuccessMin = 0.8, ModestMillisecondsMax = 250, RecoverySecondsMax = 2;
    private const double WarmGainMax = 1.1;
    private const int WarmUpRoundsMax = 10;

    /// <summary>A call is normal if it takes at most this long, or twice the p99 before the load.</summary>
    private const double NormalMilliseconds = 50;

    /// <summary>Latency has recovered when all calls of such a period are normal.</summary>
    private static readonly TimeSpan NormalPeriod = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan IdleTime = TimeSpan.FromSeconds(2), RecoveryWaitMax = TimeSpan.FromSeconds(60);

    private readonly LoadShape _shape = ShapeOf(workspace.Options);
    private readonly CancellationToken _interrupted = workspace.Interrupted;

    private string Name => $"{api.Name}, {factor} times";

    public static string Describe(SuiteOptions options) =>
        $"Three nodes are overloaded for {options.Sizes.LoadSeconds} s with {ShapeOf(options)}";

    public async Task<List<TargetResult>> MeasureAsync()
    {
        var callers = (int)(api.Callers * _shape.CallerFactor * factor / 3);
        using var cluster = LocalCluster.Start(workspace, workspace.Checkout, workspace.Options.BasePort,
            settings: new() { ["BalanceNewCluster"] = false });
        await FillAsync(cluster);
        using var modest = new ModestProcess(cluster);
        await using var requests = await api.Connect(cluster, _shape, Math.Max(callers, api.CapacityCallers));
        var capacity = await MeasureCapacityAsync(requests);

        await Task.Delay(IdleTime, _interrupted);
        var idleCalls = await modest.AwaitCallsAsync(Stopwatch.GetTimestamp(), _interrupted);
        var normalMax = Math.Max(NormalMilliseconds, 2 * P99(idleCalls.TakeLast(ModestClient.CallsPerSecond)));
        var electionsBefore = await CountElectionsAsync();

        var load = new OfferedLoad(requests, callers);
        var (start, cpuBefore) = (Stopwatch.GetTimestamp(), Environment.CpuUsage.TotalTime);
        await load.OfferAsync(factor * capacity, TimeSpan.FromSeconds(workspace.Sizes.LoadSeconds), _interrupted);
        var (duration, counts) = (Stopwatch.GetElapsedTime(start), load.Counts);
        var succeeded = counts.Succeeded / duration.TotalSeconds;
        var offered = DescribeOffer(load, callers, capacity * duration.TotalSeconds,
            (Environment.CpuUsage.TotalTime - cpuBefore) / duration);
        Console.Error.WriteLine($"  {succeeded:N0} successful calls per second; {offered}");

        await load.DrainAsync(_interrupted);
        var end = Stopwatch.GetTimestamp();
        var drainTime = Stopwatch.GetElapsedTime(start, end) - duration;
        var beside = (await modest.AwaitCallsAsync(end, _interrupted)).FindAll(call => call.Due >= start);
        var recovery = await AwaitRecoveryAsync(modest, end, normalMax);
        var elections = await CountElectionsAsync() - electionsBefore;
        var unknown = counts.Unknown + beside.Count(call => call.IsUnknown);
        var (p99, modestFailures) = (P99(beside), beside.Count(call => call.HasFailed));

        return
        [
            TargetResult.WithoutTarget($"{Name}: offered", $"{offered}; {counts.Failed:N0} calls failed"),
            new($"{Name}: successful calls, against capacity",
                $"{succeeded / capacity:N2}: {succeeded:N0} against {capacity:N0} per second", $"at least {SuccessMin}",
                succeeded >= SuccessMin * capacity),
            new($"{Name}: elections, lost locks, unknown outcomes", $"{elections}, {modest.LostLocks}, {unknown:N0}",
                "none of each", elections == 0 && modest.LostLocks == 0 && unknown == 0),
            new($"{Name}: p99 of a modest client", $"{p99:N0} ms; {modestFailures} of {beside.Count:N0} calls failed",
                $"below {ModestMillisecondsMax} ms", p99 < ModestMillisecondsMax && modestFailures == 0),
            new($"{Name}: normal latency after the load",
                (recovery is { } time ? $"{time.TotalSeconds:N1} s" : $"not within {RecoveryWaitMax.TotalSeconds} s")
                + $" after its last call, which returned {drainTime.TotalSeconds:N1} s after the last start",
                $"within {RecoverySecondsMax} s", recovery?.TotalSeconds <= RecoverySecondsMax),
        ];
    }

    private static LoadShape ShapeOf(SuiteOptions options) => new(options.Sizes.Seed, options.Sizes.Keys);

    private static double P99(IEnumerable<ModestCall> calls)
    {
        var sorted = calls.Select(call => call.Milliseconds).Order().ToList();
        return sorted[(int)Math.Ceiling(sorted.Count * 0.99) - 1];
    }

    /// <param name="capacityCalls">The number of calls that the cluster can serve during the load.</param>
    /// <param name="cores">The cores that the load generator has used.</param>
    private static string DescribeOffer(OfferedLoad load, int callers, double capacityCalls, double cores)
    {
        var attempts = load.Counts.Attempted == 0 ? ""
            : $" and sent {load.Counts.Attempted / capacityCalls:N2} times with retries, of which "
            + $"{100.0 * load.Counts.Refused / load.Counts.Attempted:N0}% were refused";
        return $"{callers:N0} callers on {cores:N2} cores started {load.StartedCalls / capacityCalls:N2} times the "
            + $"capacity{attempts}";
    }

    private async Task FillAsync(LocalCluster cluster)
    {
        if (api != OverloadApi.Etcd)
        {
            await using var client = await cluster.ConnectAsync();
            await _shape.Records.LoadAsync(client, Enumerable.Range(0, _shape.Keys.Count), _interrupted);
            return;
        }

        using var store = new EtcdStore(cluster.Endpoints);
        foreach (var keys in _shape.Keys.Chunk(100))
            await store.PutAllAsync(keys.Select(key => new KvLoadEntry(key, _shape.AnyValue())), _interrupted);
    }

    /// <summary>Warms up until the rate stops rising, because a low capacity would flatter the result.</summary>
    private async Task<double> MeasureCapacityAsync(IRequests requests)
    {
        List<double> warmUp = [];
        do warmUp.Add(await MeasureRateAsync(requests));
        while (warmUp.Count < WarmUpRoundsMax && IsRising(warmUp));

        List<double> rates = [BenchTable.Median(warmUp.TakeLast(3))];
        while (rates.Count < workspace.Options.Rounds) rates.Add(await MeasureRateAsync(requests));
        return BenchTable.Median(rates);

        static bool IsRising(List<double> rates) =>
            rates is not [.., var first, var second, var third] || Math.Max(second, third) > WarmGainMax * first;
    }

    /// <summary>Returns the successful calls per second in a closed loop.</summary>
    private async Task<double> MeasureRateAsync(IRequests requests)
    {
        var (counts, clock) = (new CallCounts(), Stopwatch.StartNew());
        var end = Task.Delay(TimeSpan.FromSeconds(workspace.Options.Seconds), _interrupted);
        (await LoadDriver.RunClosedAsync(caller => requests.RunAsync(caller, counts), api.CapacityCallers, end))
            .RequireSuccess();

        var rate = counts.Succeeded / clock.Elapsed.TotalSeconds;
        Console.Error.WriteLine($"  closed loop: {rate:N0} calls per second, {counts.Refused:N0} refused");
        return rate;
    }

    /// <summary>Returns the time from the load's end until the last abnormal call has returned.</summary>
    private async Task<TimeSpan?> AwaitRecoveryAsync(ModestProcess modest, long end, double normalMax)
    {
        for (var since = end; Stopwatch.GetElapsedTime(end, since) < RecoveryWaitMax;)
        {
            var calls = await modest.AwaitCallsAsync(
                since + (long)(NormalPeriod.TotalSeconds * Stopwatch.Frequency), _interrupted);
            var abnormal = calls.FindAll(call => call.End > since && (call.HasFailed || call.Milliseconds > normalMax));
            if (abnormal.Count == 0) return Stopwatch.GetElapsedTime(end, since);
            since = abnormal.Max(call => call.End);
        }
        return null;
    }

    private Task<double> CountElectionsAsync() => NodeMetrics.SumAsync(workspace, 3, "kvstore_elections_won_total");
}
