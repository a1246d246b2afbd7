using System.Runtime.InteropServices;

namespace KvStore.Bench.Suite;

/// <summary>Compares throughput and latency with etcd.</summary>
internal sealed class EtcdComparison(Workspace workspace)
{
    private readonly Measurements _measurements = new(workspace);
    private readonly SuiteOptions _options = workspace.Options;

    public Floors Run(TextWriter output)
    {
        var etcdVersion = _options.Etcd.Version;
        for (var round = 1; round <= _options.Rounds; round++)
        {
            Console.Error.WriteLine($"round {round}/{_options.Rounds}");
            RunRound(withEtcd: etcdVersion is not null);
        }
        output.WriteLine($"\n{Environment.ProcessorCount} cores, Linux {Environment.OSVersion.Version}, "
            + $"{RuntimeInformation.FrameworkDescription}, {etcdVersion ?? "no etcd"}; medians of {_options.Rounds} "
            + $"rounds of {_options.Seconds} s; nodes that lead groups: {(int)_options.Leaders}; 16 B keys, 100 B "
            + "values, fsync on, clients and servers on the same machine.\n");
        _measurements.Table.Write(output);
        var floors = new Floors();
        floors.Add(_measurements.Table, _options.Leaders, _options.Callers, etcdVersion);
        return floors;
    }

    /// <summary>The stores take turns, because the speed of a shared machine changes within minutes.</summary>
    private void RunRound(bool withEtcd)
    {
        using var ours = LocalCluster.Start(workspace, workspace.Checkout, _options.BasePort);
        using var etcdNodes = withEtcd ? ReferenceCluster.StartEtcd(workspace) : null;
        using var dotNext = _options.WithDotNext ? ReferenceCluster.StartDotNext(workspace) : null;
        var etcd = etcdNodes?.AwaitLeader();
        foreach (var operation in (string[])["get", "put"])
        foreach (var callers in _options.Callers)
        {
            if (etcd is not null) _measurements.Run(etcd, operation, callers, operation == "get" ? "fresh" : "");
            _measurements.Run(ours.Target("session"), operation, callers);
            _measurements.Run(ours.Target("unary"), operation, callers);
            if (dotNext is not null) _measurements.Run(dotNext.AwaitLeader(), operation, callers);
            // Also measure etcd with 64 puts per transaction and fewer callers, so that it has as many puts in flight
            // as KvStore.
            if (etcd is not null && operation == "put" && callers >= Loads.PutsPerTransaction)
                _measurements.Run(etcd, "txn64", callers / Loads.PutsPerTransaction);
        }
        if (etcd is null) return;
        // etcd reaches its highest throughput with far more puts in flight, so that case is measured too.
        _measurements.Run(etcd, "txn64", 64);
        foreach (var callers in _options.Callers) _measurements.Run(etcd, "get", callers, "after puts");
    }
}
