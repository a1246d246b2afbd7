using System.Text.Json.Nodes;

namespace KvStore.Bench.Suite;

/// <summary>Compares a cluster that uses TLS and authentication with a cluster that uses neither.</summary>
internal sealed class TlsComparison(Workspace workspace)
{
    private readonly Measurements _measurements = new(workspace);

    public void Run(TextWriter output)
    {
        var options = workspace.Options;
        using var plain = LocalCluster.Start(workspace, workspace.Checkout, options.BasePort);
        using var secure = LocalCluster.Start(workspace, workspace.Checkout, options.SecondPort, secure: true);
        foreach (var operation in (string[])["get", "put"])
        foreach (var callers in Enumerable.Repeat(options.Callers, options.Rounds).SelectMany(round => round))
        foreach (var target in (string[])["session", "unary"])
        {
            _measurements.Run(plain.Target(target), operation, callers);
            _measurements.Run(secure.Target(target), operation, callers,
                BenchTable.SecurePhase);
        }
        output.WriteLine($"{Environment.ProcessorCount} cores; medians of {options.Rounds} rounds of "
            + $"{options.Seconds} s; clients and servers on the same machine; TLS with {secure.FindKeyExchange()}.\n");
        _measurements.Table.Write(output);
        output.WriteLine("\n| connect at once | clients | failed | half done, ms | all done, ms "
            + "| CPU time of clients, ms | of nodes, ms |\n|---|---|---|---|---|---|---|");
        output.WriteLine($"| plain | {ConnectAtOnce(plain)} |");
        output.WriteLine($"| by certificate | {ConnectAtOnce(secure)} |");
    }

    private string ConnectAtOnce(LocalCluster cluster)
    {
        _measurements.AwaitQuietDisk();
        var before = cluster.CpuTime();
        var (_, output, errors) = new Command(workspace.Checkout.Kvbench,
            ["connect", "--clients", workspace.Options.Clients, .. cluster.LoadArguments]).TryRun();
        if (output.Length == 0) throw new BenchException($"The clients could not connect: {errors}");
        var figures = JsonNode.Parse(output)!.AsObject().Select(figure => figure.Value);
        return $"{string.Join(" | ", figures)} | {(cluster.CpuTime() - before).TotalMilliseconds:F0}";
    }
}
