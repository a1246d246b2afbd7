using KvStore.Bench.Suite.Scale;

namespace KvStore.Bench.Suite.Cliffs;

/// <summary>Measures hot keys, many ranges, deleted keys and pauses, and prints the results and targets.</summary>
internal sealed class CliffBench(Workspace workspace, CliffOptions cliffs)
{
    private const double ManyRangesRatioMin = 0.8;
    private static readonly (int Callers, int RatioMin)[] PutTargets = [(64, 8), (256, 12)];

    private readonly SuiteOptions _options = workspace.Options;
    private readonly string? _etcdVersion = ReferenceCluster.WantedEtcdVersion(workspace.Options);

    private bool WithEtcd => _etcdVersion is not null;

    /// <exception cref="BenchException">A row failed or missed its target.</exception>
    public Task RunAsync(TextWriter output)
    {
        var heading = $"Performance cliffs: three nodes, {Environment.ProcessorCount} cores, "
            + $"{_etcdVersion ?? "no etcd"}; medians of {cliffs.Rounds} rounds of {cliffs.Seconds} s; nodes that lead "
            + $"groups: {(int)_options.Leaders}.";
        return new TargetTable(heading, cliffs.Reductions()) { HasEtcdColumn = true }
            .MeasureAsync(cliffs.Rows, MeasureAsync, output, workspace.Interrupted);
    }

    private async Task<List<TargetResult>> MeasureAsync(CliffRow row) => row switch
    {
        CliffRow.Ranges => [await MeasureManyRangesAsync()],
        CliffRow.Puts => MeasurePuts(),
        CliffRow.Cpu => CheckoutComparison.AgainstTarget(workspace, cliffs.Pairs, ratioMax: 1),
        CliffRow.Deleted => await new DeletedKeysBench(workspace, cliffs.DeletedKeys).RunAsync(WithEtcd),
        CliffRow.Pauses => [await new PauseBench(workspace, cliffs).RunAsync(WithEtcd)],
        _ => await new HotKeyBench(workspace).RunAsync(HotKeyScenario.Of(row), WithEtcd),
    };

    private async Task<TargetResult> MeasureManyRangesAsync()
    {
        var few = (await ManyGroupsBench.MeasureAsync(workspace, ManyGroupsBench.FewGroups, null)).PutsPerSecond;
        var many = (await ManyGroupsBench.MeasureAsync(workspace, cliffs.Groups, cliffs.Ranges)).PutsPerSecond;
        return new($"puts over {cliffs.Groups} groups and {cliffs.Ranges:N0} ranges",
            $"{many:N0} per second, {100 * many / few:N0}% of the rate with 4 ranges ({few:N0})", null,
            $"{100 * ManyRangesRatioMin}%", many / few >= ManyRangesRatioMin);
    }

    private List<TargetResult> MeasurePuts()
    {
        using var spread = workspace.With(_options with { Leaders = LeaderPlacement.Spread });
        var measurements = new Measurements(spread);
        List<(int Callers, double Ours, double? Etcd)> rates = [];
        for (var round = 0; round < cliffs.Rounds; round++)
        {
            using var cluster = LocalCluster.Start(spread, spread.Checkout, _options.BasePort);
            using var etcdNodes = WithEtcd ? ReferenceCluster.StartEtcd(spread) : null;
            var etcd = etcdNodes?.AwaitLeader();
            foreach (var (callers, _) in PutTargets)
            {
                rates.Add((callers, Rate(["--target", "session", .. cluster.LoadArguments], callers),
                    etcd is null ? null : Rate(etcd, callers)));
            }
        }
        return [.. PutTargets.Select(target => Result(target.Callers, target.RatioMin))];

        double Rate(string[] target, int callers) =>
            (double?)measurements.Measure(target, "put", callers)?["ops_per_second"]
            ?? throw new BenchException($"The puts with {string.Join(' ', target)} failed, as logged above.");

        TargetResult Result(int callers, int ratioMin)
        {
            var rounds = rates.FindAll(rate => rate.Callers == callers);
            double? ratio = WithEtcd ? BenchTable.Median(rounds.Select(rate => rate.Ours / rate.Etcd!.Value)) : null;
            return new($"SDK puts with spread leaders, {callers} callers",
                $"{BenchTable.Median(rounds.Select(rate => rate.Ours)):N0} per second"
                + (WithEtcd ? $", {ratio:N1} times etcd" : ""),
                WithEtcd ? $"{BenchTable.Median(rounds.Select(rate => rate.Etcd!.Value)):N0} per second" : null,
                $"{ratioMin} times etcd", WithEtcd ? ratio >= ratioMin : null);
        }
    }
}
