using System.Diagnostics;
using KvStore.Bench.Data;
using KvStore.Bench.Suite.Scale;
using KvStore.Client;

namespace KvStore.Bench.Suite.Regions;

/// <summary>
/// Measures the throughput of a replica copy, a range move and a backup between distant regions, and compares it with
/// the throughput of the same tasks without network delay.
/// </summary>
internal sealed class BulkBench(Workspace workspace, Sizes options)
{
    private const int ValueBytes = 1024, Loaders = 4096;
    private const double RatioMin = 0.5;

    /// <summary>
    /// The simulated region of the backup client. It has no nodes, so every byte of a backup crosses between regions.
    /// </summary>
    private const string BackupRegion = "offsite";

    private readonly CancellationToken _interrupted = workspace.Interrupted;

    public async Task<List<TargetResult>> RunAsync()
    {
        var (loopback, distant) = (await MeasureAsync(RegionLayout.Loopback), await MeasureAsync(RegionLayout.Distant));
        return
        [
            .. loopback.Zip(distant, (near, far) => new TargetResult($"{far.Name} of {options.Mebibytes:N0} MiB",
                $"{far.Rate:N1} MiB per second, {100 * far.Rate / near.Rate:N0}% of the rate over loopback "
                + $"({near.Rate:N1})", null, $"at least {100 * RatioMin}%", far.Rate >= RatioMin * near.Rate)),
        ];
    }

    /// <summary>Returns the median rate of each task in MiB per second.</summary>
    private async Task<List<(string Name, double Rate)>> MeasureAsync(RegionLayout layout)
    {
        await using var cluster = await RegionCluster.StartAsync(workspace, layout);
        await FillAsync(cluster);
        (string Name, Func<RegionCluster, Task> Run)[] tasks =
            [("a replica copy", CopyReplicaAsync), ("a range move", MoveRangeAsync), ("a backup", BackUpAsync)];
        List<(string, double)> medians = [];
        foreach (var (name, run) in tasks)
        {
            List<double> rates = [];
            while (rates.Count < options.Rounds)
            {
                new Measurements(workspace).AwaitQuietDisk();
                var clock = Stopwatch.StartNew();
                await run(cluster);
                rates.Add(options.Mebibytes / clock.Elapsed.TotalSeconds);
                Console.Error.WriteLine(
                    $"  {name} at {layout.RoundTrip.TotalMilliseconds} ms: {rates[^1]:N1} MiB per second");
            }
            medians.Add((name, BenchTable.Median(rates)));
        }
        return medians;
    }

    /// <summary>
    /// Writes the data to transfer. The values are random, so that compression does not reduce the work.
    /// </summary>
    private Task FillAsync(RegionCluster cluster)
    {
        var keys = new NumberedKeys(cluster.Prefixes[0], options.Mebibytes * ((1 << 20) / ValueBytes));
        var parallel = new ParallelOptions { MaxDegreeOfParallelism = Loaders, CancellationToken = _interrupted };
        return Parallel.ForAsync(0, keys.Count, parallel, async (number, token) =>
            await cluster.Admin.PutAsync(keys[number], RandomValues.Create(ValueBytes), null, token));
    }

    /// <summary>Discards the replica in another region, and waits until its replacement votes.</summary>
    private async Task CopyReplicaAsync(RegionCluster cluster)
    {
        var map = await cluster.MapAsync();
        var group = RegionCluster.RangeOf(map, cluster.Prefixes[0]).Group;
        var node = map.Nodes.First(node => node.Region == RegionLayout.Away).Id;
        var copy = await cluster.Admin.Cluster.ReseedReplicaAsync(node, group, _interrupted);
        await cluster.WaitForAsync($"node {node} to copy group {group}", async () =>
            (await cluster.MapAsync()).Groups.Single(each => each.Id == group).Replicas
                .Any(replica => replica.Id == copy && replica.Kind == KvReplicaKind.Voter));
    }

    /// <summary>Moves the range to the next data group in round-robin order. Data group ids start at 1.</summary>
    private async Task MoveRangeAsync(RegionCluster cluster)
    {
        var map = await cluster.MapAsync();
        var range = RegionCluster.RangeOf(map, cluster.Prefixes[0]);
        var target = (range.Group % map.Groups.Max(group => group.Id)) + 1;
        await cluster.Admin.Cluster.MoveRangeAsync(range.Id, target, _interrupted);
    }

    private Task BackUpAsync(RegionCluster cluster)
    {
        var backup = cluster.Processes.Kvctl("backup", "create", workspace.PathOf(Path.GetRandomFileName()));
        backup.Variables["KVSTORE_LOCAL_REGION"] = BackupRegion;
        return Task.Run(backup.Run, _interrupted);
    }
}
