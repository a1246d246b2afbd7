using KvStore.Bench.Suite.EtcdApi;

namespace KvStore.Bench.Suite.RealData;

/// <summary>
/// Compares the throughput of KvStore and etcd for Kubernetes-style list requests. Each request reads the objects of
/// one namespace from a much larger keyspace, through the etcd API.
/// </summary>
internal sealed class ListBench(Workspace workspace, double gigabytes, int callers)
{
    private const double RatioMin = 1.5;

    private readonly SuiteOptions _options = workspace.Options;
    private readonly int _objects = (int)(gigabytes * 1e9 / ObjectStore.ValueBytes);

    public async Task<TargetResult> MeasureAsync(Dictionary<string, object> settings, bool withEtcd)
    {
        using var ours = LocalCluster.Start(workspace, workspace.Checkout, _options.BasePort, settings: settings);
        using var ourObjects = ObjectsAt(_options.BasePort);
        await ourObjects.FillAsync();
        await BackgroundWork.AwaitEndAsync(workspace, ours);
        await CacheWarmUp.RunAsync(workspace, ours.Endpoints.Length, _ => ourObjects.ListEverywhereAsync());

        using var etcd = withEtcd ? ReferenceCluster.StartEtcd(workspace) : null;
        using var etcdObjects = ObjectsAt(_options.EtcdPort);
        if (withEtcd)
        {
            Console.Error.WriteLine($"  writing {_objects:N0} objects to etcd");
            await etcdObjects.FillAsync();
            await etcdObjects.ListEverywhereAsync();
        }
        new Measurements(workspace).AwaitQuietDisk();
        List<Throughput> ourRounds = [], etcdRounds = [];
        while (ourRounds.Count < _options.Rounds)
        {
            ourRounds.Add(await ListAsync(ours, ourObjects));
            if (etcd is not null) etcdRounds.Add(await ListAsync(etcd, etcdObjects));
        }
        var load = $"etcd lists of {ObjectStore.ObjectsPerNamespace:N0} objects out of {1000 * gigabytes:N0} MB";
        return Throughput.AgainstEtcd($"{load}, {callers} callers", ourRounds, etcdRounds, RatioMin);
    }

    private ObjectStore ObjectsAt(int port) =>
        new(Workspace.Endpoints(port).Split(','), _objects, workspace.Interrupted);

    private async Task<Throughput> ListAsync(IServers servers, ObjectStore objects) =>
        (await servers.MeasureAsync(() => objects.RepeatAsync(objects.ListAsync, callers,
            Task.Delay(TimeSpan.FromSeconds(_options.Seconds), workspace.Interrupted)))).Throughput;
}
