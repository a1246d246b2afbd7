using KvStore.Bench.Stores;
using KvStore.Client;

namespace KvStore.Bench.Suite.Ycsb;

/// <summary>Starts KvStore and etcd with mutual TLS, loads the same keys into both, and measures them.</summary>
internal sealed class YcsbClusters(Workspace workspace)
{
    private const string KeyspaceName = "ycsb";

    private readonly SuiteOptions _options = workspace.Options;
    private readonly string? _etcdVersion = workspace.Options.Etcd.Version;

    public string Setup => $"{Environment.ProcessorCount} cores, {_etcdVersion ?? "no etcd"}; three nodes with TLS, "
        + $"of which {(int)_options.Leaders} lead groups; {_options.Keys:N0} records of 1 KB";

    /// <summary>
    /// Starts and loads new clusters, and passes one <c>RecordTable</c> per store to <paramref name="use"/>. KvStore's
    /// table is first in the array.
    /// </summary>
    public async Task RunAsync(Func<RecordTable[], Task> use)
    {
        using var cluster = LocalCluster.Start(workspace, workspace.Checkout, _options.BasePort, secure: true);
        await using var client = await cluster.ConnectAsync();
        var ours = new RecordTable(await CreateKeyspaceAsync(cluster, client), cluster);
        if (_etcdVersion is null)
        {
            await LoadAndUseAsync(ours);
            return;
        }
        using var etcdNodes = ReferenceCluster.StartEtcd(workspace, cluster.Certificates);
        using var etcd = new EtcdStore(Workspace.Endpoints(_options.EtcdPort).Split(','), cluster.Certificates);
        await etcd.AwaitLeaderAsync(workspace.Interrupted);
        await LoadAndUseAsync(ours, new RecordTable(etcd, etcdNodes));

        async Task LoadAndUseAsync(params RecordTable[] tables)
        {
            foreach (var table in tables) await table.LoadAsync(_options.Keys, workspace.Interrupted);
            cluster.PlaceLeaders(_options.Leaders);
            await use(tables);
        }
    }

    public Task<LoadResult> MeasureClosedAsync(RecordTable table, Workload workload, int callers) =>
        MeasureAsync(table,
            end => LoadDriver.RunClosedAsync(() => table.RunAsync(workload.NextOperation()), callers, end));

    public Task<LoadResult> MeasureOpenAsync(RecordTable table, Workload workload, double rate) =>
        MeasureAsync(table,
            end => LoadDriver.RunOpenAsync(() => table.RunAsync(workload.NextOperation()), rate, end));

    /// <summary>Creates a keyspace and splits it into one equal range per group, as before a bulk load.</summary>
    private static async Task<SdkStore> CreateKeyspaceAsync(LocalCluster cluster, KvClient client)
    {
        cluster.Kvctl("keyspace", "create", KeyspaceName).Run();
        var map = await client.Cluster.MapAsync();
        var first = map.Ranges.Single(range => range.Keyspace == KeyspaceName).Group;
        var others = map.Groups.Select(group => group.Id).Except([0UL, first]).ToList();
        var hashesPerGroup = ulong.MaxValue / (ulong)(others.Count + 1);
        foreach (var (index, group) in others.Index())
        {
            await client.Cluster.SplitRangeAsync(RecordTable.KeyOfHash(hashesPerGroup * (ulong)(index + 1)),
                new KvSplitOptions { Keyspace = KeyspaceName, TargetGroup = group });
        }
        return new SdkStore(client.Keyspace(KeyspaceName));
    }

    private async Task<LoadResult> MeasureAsync(RecordTable table, Func<Task, Task<LoadResult>> runUntil)
    {
        new Measurements(workspace).AwaitQuietDisk();
        var warmUp = await runUntil(Task.Delay(TimeSpan.FromSeconds(_options.WarmUpSeconds), workspace.Interrupted));
        return warmUp.Fault is not null ? warmUp : await table.Servers.MeasureAsync(
            () => runUntil(Task.Delay(TimeSpan.FromSeconds(_options.Seconds), workspace.Interrupted)));
    }
}
