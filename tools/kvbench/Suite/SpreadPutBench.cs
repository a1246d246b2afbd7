namespace KvStore.Bench.Suite;

/// <summary>Compares SDK puts with etcd's puts while every node leads groups.</summary>
internal static class SpreadPutBench
{
    public static List<TargetResult> Measure(Workspace workspace, bool withEtcd,
        params (int Callers, int RatioMin)[] targets)
    {
        using var spread = workspace.With(workspace.Options with { Leaders = LeaderPlacement.Spread });
        var measurements = new Measurements(spread);
        var rows = Array.ConvertAll(targets,
            target => (target.Callers, target.RatioMin, Ours: new List<Throughput>(), Etcd: new List<Throughput>()));
        for (var round = 0; round < spread.Options.Rounds; round++)
        {
            using var cluster = LocalCluster.Start(spread, spread.Checkout, spread.Options.BasePort);
            using var etcdNodes = withEtcd ? ReferenceCluster.StartEtcd(spread) : null;
            var etcd = etcdNodes?.AwaitLeader();
            foreach (var row in rows)
            {
                row.Ours.Add(Put(cluster.Target("session"), row.Callers));
                if (etcd is not null) row.Etcd.Add(Put(etcd, row.Callers));
            }
        }
        return [.. rows.Select(row => Throughput.AgainstEtcd($"SDK puts with spread leaders, {row.Callers} callers",
            row.Ours, row.Etcd, row.RatioMin))];

        Throughput Put(string[] target, int callers) => Throughput.Of(measurements.Measure(target, "put", callers)
            ?? throw new BenchException($"The puts with {string.Join(' ', target)} failed, as logged above."));
    }
}
