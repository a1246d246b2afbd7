using KvStore.Client;
using KvStore.Metamorphic.Stack;
using KvStore.Node;
using KvStore.Raft;
using KvStore.Simulation.World;

namespace KvStore.Cli.Tests.SimulatedBackups;

/// <summary>A virtual cluster with the server's services in front of each node, and a client of the SDK.</summary>
internal sealed class VirtualConnection : IDisposable
{
    private static readonly TimeSpan Latency = TimeSpan.FromMilliseconds(2), CallTimeMax = TimeSpan.FromMinutes(1);
    private static VirtualConnection? _current;

    private readonly Dictionary<NodeLife, NodeServer> _servers = [];
    private readonly VirtualRandom _random;

    /// <param name="beside">Another cluster that is advanced alternately with this one.</param>
    public VirtualConnection(ulong seed, int nodes, Func<NodeOptions, NodeOptions> configure,
        VirtualCluster? beside = null)
    {
        World = new VirtualCluster(seed, nodes, beside: beside)
        {
            Configure = options => configure(options) with
            {
                Founders = [.. options.Founders.Select(node => node with { ClientAddress = AddressOf(node.Id) })],
            },
        };
        foreach (var node in World.Nodes) node.Start();
        World.WaitUntilReady();
        (Time, _random) = (new VirtualTime(World), VirtualRandom.Stream(seed, "ambient"));
        MakeCurrent();
        Client = new KvClient(World.Nodes.Select(node => AddressOf(node.Id)), new() { TimeProvider = Time },
            url => ChannelTo(new NodeId((ulong)new Uri(url).Port)));
    }

    public VirtualCluster World { get; }
    public VirtualTime Time { get; }
    public KvClient Client { get; }

    /// <summary>Makes a call with the SDK, and advances the simulation until the call has finished.</summary>
    public void Run(Func<Task> call)
    {
        MakeCurrent();
        World.RunFor(Latency);
        var (context, end) = (SynchronizationContext.Current, World.Clock.Now + CallTimeMax);
        PoolWorker.Run(async () =>
        {
            Supervise();
            var task = call();
            while (!task.IsCompleted || ThreadPool.PendingWorkItemCount > 0)
            {
                // The scenario's own writers continue in its context, and everything else on the thread pool.
                SynchronizationContext.SetSynchronizationContext(context);
                World.RunUntil(() =>
                {
                    Supervise();
                    return task.IsCompleted || ThreadPool.PendingWorkItemCount > 0;
                }, end - World.Clock.Now);
                SynchronizationContext.SetSynchronizationContext(null);
                await Task.Yield();
            }
            await task;
        });
    }

    public T Run<T>(Func<Task<T>> call)
    {
        Task<T>? task = null;
        Run(Task () => task = call());
        return task!.Result;
    }

    public void Dispose() => World.Dispose();

    public MemoryChannel ChannelTo(NodeId node) =>
        new(() => _servers.GetValueOrDefault(World.MachineOf(node).Life));

    /// <summary>Returns a client of a node's HTTP API. Use it only within <see cref="Run(Func{Task})"/>.</summary>
    public HttpMessageInvoker HttpOf(VirtualNode node) => _servers[node.Life].Http;

    /// <summary>Nothing connects to this address.</summary>
    private static string AddressOf(NodeId node) => $"127.0.0.1:{node}";

    private void MakeCurrent()
    {
        if (_current != this) SimulatedAmbient.Install((_current = this).Time, _random.Next());
    }

    /// <summary>Stops the services of the nodes that have crashed, and starts those of new processes.</summary>
    private void Supervise()
    {
        foreach (var (life, server) in _servers)
            if (life.HasEnded && _servers.Remove(life)) server.Dispose();
        foreach (var node in World.Nodes)
            if (node.IsUp && !_servers.ContainsKey(node.Life))
                _servers[node.Life] = new(node.Node, node.Life, new VirtualTime(World, node.Life),
                    (peer, _) => ChannelTo(peer));
    }
}
