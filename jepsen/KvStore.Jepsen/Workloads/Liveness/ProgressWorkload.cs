using Grpc.Net.Client;
using KvStore.Client;
using KvStore.Jepsen.Apis;
using KvStore.Jepsen.Recording;
using KvStore.Jepsen.Workloads.EtcdApi;
using KvStore.Linearizability;

namespace KvStore.Jepsen.Workloads.Liveness;

/// <summary>Runs a <see cref="ProgressProbe"/> for each API of each node, whatever the number of clients is.</summary>
internal sealed class ProgressWorkload : IWorkload
{
    private static readonly HttpClient Http =
        new(new SocketsHttpHandler { UseProxy = false }) { Timeout = Timeout.InfiniteTimeSpan };

    private readonly Lock _gate = new();
    private readonly List<(GrpcChannel Channel, KvClient Sdk)> _connections = [];
    private readonly List<ProgressProbe> _probes = [];
    private WorkloadContext _site = null!;
    private Task? _probing;

    public Task PrepareAsync(WorkloadContext site, CancellationToken cancellationToken)
    {
        _site = site;
        foreach (var (node, endpoint) in site.Cluster.Nodes.Zip(site.Endpoints))
        {
            var (channel, sdk) = (EtcdConnection.Open(endpoint), KvClient.Create(site.Endpoints, new()));
            _connections.Add((channel, sdk));
            _probes.AddRange(NodeApis.Of(node.Ports, channel, Http, sdk).OfType<IWatchApi>().DistinctBy(api => api.Name)
                .Select(api => new ProgressProbe(api, api is SdkAdapter ? null : node.Id, site.Recorder)));
        }
        return Task.WhenAll(_probes.Select(probe => probe.WarmUpAsync(cancellationToken)));
    }

    public Task StepAsync(RecordingClient actor, CancellationToken stop)
    {
        lock (_gate) return _probing ??= Task.WhenAll(_probes.Select(probe => probe.RunAsync(stop)));
    }

    public Task<bool> FinishAsync(RecordingClient actor) => Task.FromResult(true);

    /// <summary>Also adds the faults to the history, from which the check derives the healthy nodes.</summary>
    public async Task CleanUpAsync()
    {
        foreach (var fault in _site.Faults.All())
            _site.Recorder.Add(new Entry
            {
                Client = _site.Recorder.NewClient(), Key = fault.Nemesis, Op = ProgressHistory.Fault, In = fault.Node,
                Call = fault.Begin, Return = fault.End ?? _site.Recorder.Now, Outcome = Outcome.Completed,
            });
        foreach (var (channel, sdk) in _connections)
        {
            channel.Dispose();
            await sdk.DisposeAsync();
        }
    }
}
