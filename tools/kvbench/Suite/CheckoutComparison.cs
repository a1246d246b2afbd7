using System.Text.Json.Nodes;

namespace KvStore.Bench.Suite;

/// <summary>
/// Compares the CPU time per operation of two checkouts. They run in pairs whose order alternates, so that changes in
/// the machine's speed affect them equally.
/// </summary>
internal sealed class CheckoutComparison(Workspace workspace, Checkout other)
{
    public const double RatioMax = 1.05;
    private readonly SuiteOptions _options = workspace.Options;

    /// <summary>Microseconds of CPU time per operation.</summary>
    private readonly record struct Cost(double Nodes, double Client)
    {
        public double Total => Nodes + Client;
    }

    private readonly record struct Load(string Target, string Operation, int Callers);

    /// <exception cref="BenchException">
    /// A load needs more than <see cref="RatioMax"/> times as much CPU time on this checkout as on the other checkout.
    /// </exception>
    public void Run(TextWriter output)
    {
        var regressions = Compare(output).FindAll(load => load.Ratio > RatioMax)
            .ConvertAll(load => $"{load.Name} ({load.Ratio:F3} times)");
        if (regressions.Count > 0)
            throw new BenchException($"The CPU time per operation may be at most {RatioMax} times that of the other "
                + $"checkout, but it is higher for: {string.Join(", ", regressions)}.");
    }

    /// <summary>Prints the table, and returns each load's CPU time as a multiple of the other checkout's.</summary>
    private List<(string Name, double Ratio)> Compare(TextWriter output)
    {
        using var ourCluster = LocalCluster.Start(workspace, workspace.Checkout, _options.BasePort);
        using var otherCluster = LocalCluster.Start(workspace, other, _options.SecondPort);
        var loads = (from target in (string[])["session", "unary"]
                     from operation in (string[])["put", "get"]
                     from callers in _options.Callers
                     select new Load(target, operation, callers)).ToList();
        List<(Load Load, Cost Ours, Cost Other)> results = [];
        // Round 0 only warms the nodes up.
        for (var round = 0; round <= _options.Rounds; round++)
        foreach (var load in loads)
        {
            workspace.Interrupted.ThrowIfCancellationRequested();
            Cost? first = round % 2 == 0 ? Measure(other, otherCluster, load) : null;
            var ours = Measure(workspace.Checkout, ourCluster, load);
            var theirs = first ?? Measure(other, otherCluster, load);
            Console.Error.WriteLine($"  round {round}: {load}: {ours.Total:F1} and {theirs.Total:F1} µs");
            if (round > 0) results.Add((load, ours, theirs));
        }
        output.WriteLine($"CPU time per operation in µs, medians of {_options.Rounds} pairs of {_options.Seconds} s, "
            + $"for this checkout and {other.Root}. The ratio is that of nodes and client together.\n");
        output.WriteLine("| load | callers | nodes | client | nodes, other | client, other | this / other |");
        output.WriteLine("|---|---|---|---|---|---|---|");
        List<(string, double)> ratios = [];
        foreach (var rounds in results.GroupBy(result => result.Load))
        {
            var ratio = Median(r => r.Ours.Total / r.Other.Total);
            ratios.Add(($"{rounds.Key.Target} {rounds.Key.Operation}", ratio));
            output.WriteLine($"| {rounds.Key.Target} {rounds.Key.Operation} | {rounds.Key.Callers} "
                + $"| {Median(r => r.Ours.Nodes):F1} | {Median(r => r.Ours.Client):F1} "
                + $"| {Median(r => r.Other.Nodes):F1} | {Median(r => r.Other.Client):F1} "
                + $"| {ratio:F2} |");

            double Median(Func<(Load Load, Cost Ours, Cost Other), double> figure) =>
                BenchTable.Median(rounds.Select(figure));
        }
        return ratios;
    }

    private Cost Measure(Checkout checkout, LocalCluster cluster, Load load)
    {
        var before = cluster.CpuTime();
        var (report, client) = new Command(checkout.Kvbench,
        [
            "--target", load.Target, .. cluster.LoadArguments,
            .. Measurements.LoadArguments(_options, load.Operation, load.Callers),
        ]).RunTimed();
        if (load.Operation == "put") BackgroundWork.AwaitEndAsync(workspace, cluster).GetAwaiter().GetResult();
        var nodes = cluster.CpuTime() - before;
        var operations =
            (double)JsonNode.Parse(report)!["ops_per_second"]! * (_options.Seconds + _options.WarmUpSeconds);
        return new Cost(nodes.TotalMicroseconds / operations, client.TotalMicroseconds / operations);
    }
}
