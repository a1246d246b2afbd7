using KvStore.Bench.Stores;
using KvStore.Client;

namespace KvStore.Bench.Suite.Cliffs;

/// <summary>
/// Compares many callers on hot keys with one caller. The SDK can combine only the calls of one client, so each load
/// runs both on a shared client and on one client per caller.
/// </summary>
internal sealed class HotKeyBench(Workspace workspace)
{
    private const double WarmUpSeconds = 0.2, TurnTakingSpeedupMin = 0.8;
    private static readonly TimeSpan TimeLimit = TimeSpan.FromMinutes(1);

    private readonly SuiteOptions _options = workspace.Options;
    private int _measurements;

    private sealed record Variant(string Name, KvClient[] Clients, KvRunOptions? RunOptions = null);

    /// <param name="Calls">The number of SDK calls per operation, or 0 if they were not counted.</param>
    /// <param name="Commands">The log commands per operation, or 0 if they were not counted.</param>
    private sealed record Sample(LoadResult Load, double Calls = 0, double Commands = 0);

    /// <summary>The samples of one caller and of many callers in one round.</summary>
    private sealed record Round(Sample One, Sample Many);

    public async Task<List<TargetResult>> RunAsync(HotKeyScenario[] scenarios, bool withEtcd)
    {
        using var cluster = LocalCluster.Start(workspace, workspace.Checkout, _options.BasePort,
            settings: new() { ["BalanceNewCluster"] = false });
        List<KvClient> clients = [];
        try
        {
            while (clients.Count < scenarios.Max(scenario => scenario.Callers))
                clients.Add(await cluster.ConnectAsync());
            List<TargetResult> results = [];
            foreach (var scenario in scenarios)
            {
                var etcd = !withEtcd || scenario.OnEtcd is not { } create ? null
                    : await EtcdStore.DescribeAsync(workspace,
                        (store, nodes) => MeasureEtcdAsync(nodes, name => create(store, name), scenario.Callers));
                results.AddRange(await CompareAsync(cluster, scenario, [.. clients], etcd));
            }
            return results;
        }
        finally
        {
            foreach (var client in clients) await client.DisposeAsync();
        }
    }

    private async Task<IEnumerable<TargetResult>> CompareAsync(IServers servers, HotKeyScenario scenario,
        KvClient[] clients, string? etcd)
    {
        Variant shared = new("one client", clients[..1]), separate = new("separate clients", clients);
        Variant[] variants = scenario.CanShareCommits
            ? [shared, new("one client with ShareCommit", clients[..1], new() { ShareCommit = true }), separate]
            : [shared, separate];
        // An unmeasured warm-up run opens the connections and sessions of all clients.
        await MeasureAsync(servers, scenario, separate, scenario.Callers, WarmUpSeconds);
        List<(Variant Variant, Round Round)> rounds = [];
        for (var round = 0; round < _options.Rounds; round++)
        {
            var one = await MeasureAsync(servers, scenario, shared, 1, _options.Seconds);
            foreach (var variant in variants)
            {
                var many = await MeasureAsync(servers, scenario, variant, scenario.Callers, _options.Seconds);
                rounds.Add((variant, new Round(one, many)));
            }
        }
        return rounds.GroupBy(round => round.Variant, round => round.Round)
            .Select(variant => Result(scenario, variant.Key, [.. variant], etcd));
    }

    private async Task<string> MeasureEtcdAsync(IServers servers, Func<string, HotKeyLoad> create, int manyCallers)
    {
        await MeasureOnEtcdAsync(manyCallers, WarmUpSeconds);
        List<Round> rounds = [];
        while (rounds.Count < _options.Rounds)
        {
            rounds.Add(new(await MeasureOnEtcdAsync(1, _options.Seconds),
                await MeasureOnEtcdAsync(manyCallers, _options.Seconds)));
        }
        return Describe(rounds);

        async Task<Sample> MeasureOnEtcdAsync(int callers, double seconds) =>
            new(await RunLoadAsync(servers, "etcd", create(NextName()), callers, seconds));
    }

    private async Task<Sample> MeasureAsync(IServers servers, HotKeyScenario scenario, Variant variant, int callers,
        double seconds)
    {
        using var timeLimit = CancellationTokenSource.CreateLinkedTokenSource(workspace.Interrupted);
        timeLimit.CancelAfter(TimeLimit + TimeSpan.FromSeconds(2 * seconds));
        var load = await scenario.PrepareAsync(
            new HotKeySetup(variant.Clients, callers, variant.RunOptions, NextName(), seconds, timeLimit.Token));
        using var counter = scenario.CallsMax is null ? null : new CallCounter();
        var commandsBefore = scenario.CommandsMax is null ? 0 : await CountCommandsAsync();
        var result = await RunLoadAsync(servers, variant.Name, load, callers, seconds);
        var commands = scenario.CommandsMax is null ? 0 : await CountCommandsAsync() - commandsBefore;
        return new(result, (double)(counter?.Calls ?? 0) / result.Operations, commands / result.Operations);
    }

    /// <summary>
    /// Counts the operations that the nodes have served, including refused ones, except gets and cluster queries. The
    /// log index cannot be used instead, because a log entry holds the commands of many clients.
    /// </summary>
    private async Task<double> CountCommandsAsync() =>
        (await NodeMetrics.ReadAsync(workspace, nodes: 3, "kvstore_operation_seconds_count"))
        .Where(series => !series.Labels.Contains("\"get\"", StringComparison.Ordinal)
            && !series.Labels.Contains("\"cluster.", StringComparison.Ordinal))
        .Sum(series => series.Value);

    private async Task<LoadResult> RunLoadAsync(IServers servers, string label, HotKeyLoad load, int callers,
        double seconds)
    {
        var end = Task.Delay(TimeSpan.FromSeconds(seconds), workspace.Interrupted);
        var result = await servers.MeasureAsync(
            () => LoadDriver.RunClosedAsync(load.Call, callers, Task.WhenAny(end, load.Exhausted ?? end).Unwrap()));
        Console.Error.WriteLine($"  {label}, {callers} callers: {result.PerSecond:N0} per second");
        return result.Fault is null && load.CountEffects is { } count && await count() is var effects
            && effects != result.Operations
            ? result with { Fault = $"{result.Operations} calls returned, but {effects} took effect" } : result;
    }

    private string NextName() => $"hot-{++_measurements}";

    private static TargetResult Result(HotKeyScenario scenario, Variant variant, List<Round> rounds, string? etcd)
    {
        var speedupMin = scenario.ReadsInClient && variant.RunOptions is null ? TurnTakingSpeedupMin
            : (variant.Clients.Length > 1 ? scenario.SeparateSpeedupMin : null) ?? scenario.SpeedupMin;
        var (measured, target) = (Describe(rounds), $"{speedupMin} times one caller");
        var isMet = Fault(rounds) is null && Speedup(rounds) >= speedupMin;
        if (scenario.TailMax is { } tailMax)
        {
            target += $"; p99 at most {tailMax} times the p50";
            isMet &= Tail(rounds) <= tailMax;
        }
        if (scenario.CallsMax is { } callsMax)
        {
            var calls = Median(rounds, round => round.Many.Calls);
            (measured, target) = ($"{measured}; {calls:N1} calls per job", $"{target}; at most {callsMax} calls");
            isMet &= calls <= callsMax;
        }
        if (scenario.CommandsMax is { } commandsMax)
        {
            var commands = Median(rounds, round => round.Many.Commands);
            measured += $"; {commands:N2} log commands per success";
            target += $"; at most {commandsMax} commands";
            isMet &= commands <= commandsMax;
        }
        return new($"{scenario.Callers} {scenario.Description}, {variant.Name}", measured, etcd, target, isMet);
    }

    private static string Describe(List<Round> rounds) =>
        $"{Throughput.Median(rounds.ConvertAll(round => round.Many.Load.Throughput))}, {Speedup(rounds):N2} times one "
        + $"caller ({Median(rounds, round => round.One.Load.PerSecond):N0}); p99 "
        + $"{Median(rounds, round => round.Many.Load.P99):N1} ms, {Tail(rounds):N1} times the p50"
        + (Fault(rounds) is { } fault ? $"; failed: {fault}" : "");

    private static double Speedup(List<Round> rounds) =>
        Median(rounds, round => round.Many.Load.PerSecond / round.One.Load.PerSecond);

    private static double Tail(List<Round> rounds) =>
        Median(rounds, round => round.Many.Load.P99 / round.Many.Load.P50);

    private static string? Fault(List<Round> rounds) =>
        rounds.Select(round => round.One.Load.Fault ?? round.Many.Load.Fault).OfType<string>().FirstOrDefault();

    private static double Median(List<Round> rounds, Func<Round, double> figure) =>
        BenchTable.Median(rounds.Select(figure));
}
