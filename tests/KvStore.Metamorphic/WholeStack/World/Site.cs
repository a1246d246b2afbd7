using System.Globalization;
using KvStore.Metamorphic.Stack;
using KvStore.Raft;
using KvStore.Server.Configuration;
using KvStore.Server.Membership;
using KvStore.Simulation;
using KvStore.Simulation.Faults;
using KvStore.Simulation.Running;
using KvStore.Simulation.World;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.Metamorphic.WholeStack.World;

/// <summary>
/// One cluster: the simulator's nodes, faults and checks of replicas, with the server's request pipeline in front of
/// each running node. Nothing connects to its addresses, but they are loopback addresses in case something tries.
/// </summary>
internal sealed class Site
{
    public const string OverlappingFaults = "overlapping faults";

    private const int AdvertisedPort = 1, ProxyPort = 2;
    private static readonly TimeSpan Look = TimeSpan.FromMilliseconds(20);

    /// <summary>
    /// The simulator's faults, except those that give a node up for good, and "pause-inside", which would also pause
    /// the thread pool of all other processes.
    /// </summary>
    private static readonly string[] BriefFaults =
    [
        "kill", "power", "power-all", "crash-at-disk-operation", "isolate", "partition", "bridge", "one-way",
        "partial-partition", "weather", "slow-link", "pause", "stall", "failing-sync", "disk-full", "clock", "transfer",
        "orderly-stop", "cut-between-leaders", .. FaultList.Degradations.Select(kind => kind.Name),
    ];

    private static readonly string[] LastingFaults =
    [
        "pause", "pause", "pause", "kill", "isolate", "isolate", "partition", "bridge", "cut-link", "slow-disk",
        "starve", "mtu",
    ];

    private readonly StackWorld _world;
    private readonly int _number;
    private readonly VirtualRandom _random;
    private readonly IReadOnlyList<VirtualNode> _founders;
    private readonly Dictionary<VirtualNode, (SimulatedProcess Process, NodeServer Server)> _servers = [];
    private TimeSpan? _calmSince = TimeSpan.Zero;

    public Site(StackWorld world, int number, ulong seed, SimulationOptions options)
    {
        (_world, _number, _random) = (world, number, VirtualRandom.Stream(seed, "site"));
        // The run supplies the cluster, and the checks of replicas and of range ownership. Its clients never start.
        Core = new SimulationRun(seed, options with { Workload = "counter", MovesRanges = true });
        SynchronizationContext.SetSynchronizationContext(null);
        _founders = Cluster.Nodes;
        var shape = Cluster.Configure!;
        Cluster.Configure = node => shape(node) with
        {
            Token = $"site-{number}", HistoryKept = TimeSpan.FromHours(1),
            RecoveryPointInterval = TimeSpan.FromSeconds(1),
            Founders = [.. node.Founders.Select(founder => founder with { ClientAddress = AddressOf(founder.Id) })],
        };
        RareAnswers = new RareAnswers(world, Core.ClientNetwork, VirtualRandom.Stream(seed, "rare answers"));
        LeaseExcuses = new LeaseExcuses(world, this);
        Progress = new ProgressCheck(world, this);
        Excuses = new Excuses(world, this);
    }

    public SimulationRun Core { get; }
    public VirtualCluster Cluster => Core.Cluster;
    public LeaseExcuses LeaseExcuses { get; }
    public RareAnswers RareAnswers { get; }
    public ProgressCheck Progress { get; }
    public Excuses Excuses { get; }
    public bool IsDestroyed => Cluster.Nodes.Count == 0;

    /// <summary>The name of the fault that is being injected, or null.</summary>
    public string? Fault { get; private set; }

    /// <summary>Whether no faults are being injected.</summary>
    public bool IsCalm => _calmSince is not null;

    /// <summary>Whether the last fault is so long ago that it excuses no failure.</summary>
    public bool IsSettled => !WasDisturbed(since: _world.Now);

    /// <summary>Whether faults may have affected a call that began at the given time.</summary>
    public bool WasDisturbed(TimeSpan since) => !(since - _calmSince > ProgressCheck.CallBound);

    public static (Site? Site, VirtualNode? Node) Resolve(StackWorld world, string url, bool isBehindProxy)
    {
        var address = new Uri(url);
        var parts = Array.ConvertAll(address.Host.Split('.'), part => int.Parse(part, CultureInfo.InvariantCulture));
        var site = world.Sites[parts[1] - 1];
        return isBehindProxy && address.Port != ProxyPort ? default
            : (site, site.Cluster.Nodes.FirstOrDefault(node => (int)node.Id.Value == parts[3]));
    }

    public string AddressOf(NodeId node, int port = AdvertisedPort) => $"127.{_number}.0.{node}:{port}";

    public string Endpoints(bool throughProxy = false) => string.Join(',',
        _founders.Select(node => $"http://{AddressOf(node.Id, throughProxy ? ProxyPort : AdvertisedPort)}"));

    public (SimulatedProcess Process, NodeServer Server)? ServerOf(VirtualNode node) =>
        _servers.TryGetValue(node, out var running) && !running.Process.HasEnded ? running : null;

    public bool AreConnected(VirtualNode one, VirtualNode other) =>
        !Cluster.Network.IsCut(one.Id, other.Id) && !Cluster.Network.IsCut(other.Id, one.Id);

    public ClusterJoiner JoinerOf(VirtualNode node, SimulatedProcess process) => new(new KvStoreServerOptions
    {
        NodeId = node.Id.Value, ClientAddress = AddressOf(node.Id), PeerAddress = $"10.0.0.{node.Id}:7200",
        DataDirectory = Cluster.OptionsOf(node.Id).DataDirectory, Join = Endpoints(),
    }, node.Disk, tls: null, NullLogger.Instance) { Channels = url => new NetworkChannel(_world, process, url) };

    public Task StartAsync()
    {
        _world.Every(Look, Supervise);
        return HealAsync();
    }

    /// <summary>Runs the simulator's plan of brief, overlapping faults, and then one lasting fault.</summary>
    public async Task DisturbAsync(double briefSeconds, double lastingSeconds)
    {
        string[] kinds =
            ["kill", .. BriefFaults.Where(name => _random.Chance(50) && (name != "clock" || Core.TrustsLeases))];
        var nemesis = new Nemesis(Core, FaultPlan.Of(_random.Next(), TimeSpan.FromSeconds(briefSeconds), [], kinds));
        (_calmSince, Progress.IsSuspended, RareAnswers.AreEnabled) = (null, true, true);
        Fault = OverlappingFaults;
        nemesis.Start();
        await _world.PassAsync(briefSeconds);
        nemesis.EndAll();
        RareAnswers.AreEnabled = false;
        await HealAsync();
        Fault = null;
        if (lastingSeconds > 0) await HoldAsync(_world.LastingFault ?? _random.Pick(LastingFaults), lastingSeconds);
        (_calmSince, Progress.IsSuspended) = (_world.Now, false);
    }

    /// <summary>Runs a fault of the caller's, under which the bound on progress applies.</summary>
    public async Task ImpairAsync(Func<Task> fault)
    {
        _calmSince = null;
        Fault = "incident";
        await fault();
        Fault = null;
        _calmSince = _world.Now;
    }

    /// <summary>Cuts the links between all nodes for a time. Clients still reach them.</summary>
    public async Task CutAllLinksAsync(double seconds)
    {
        (_calmSince, Fault) = (null, "cut of all links");
        var nodes = Cluster.Nodes.Select(node => node.Id).ToList();
        foreach (var node in nodes) Cluster.Network.Isolate(node, nodes.Except([node]));
        await _world.PassAsync(seconds);
        Cluster.Network.Heal();
        (_calmSince, Fault) = (_world.Now, null);
    }

    /// <summary>Starts all nodes, and waits until they are ready.</summary>
    public async Task HealAsync()
    {
        do
        {
            foreach (var node in Cluster.Nodes)
            {
                node.Disk.StopAtOperation = 0;
                Core.Machines.Start(node);
            }
            await _world.PassAsync(0.1);
        }
        while (!Cluster.Nodes.All(node => node.MayRun && ServerOf(node) is not null
            && (node.Node.NotReadyReason is null
                || node == Core.Machines.UnderRepair || node == Core.Machines.Leaving)));
    }

    public void Destroy()
    {
        foreach (var node in Cluster.Nodes) Cluster.TakeOutOfService(node);
    }

    private async Task HoldAsync(string name, double seconds)
    {
        var fault = FaultList.Nameable.Append(new QuorumLoss(this)).Append(new LockLeaderIsolation(this))
            .First(kind => kind.Name == name);
        if (fault is QuorumLoss) seconds = Math.Max(seconds, QuorumLoss.SecondsMin);
        var end = fault.Begin(new FaultScene(Core, _random, TimeSpan.FromSeconds(seconds)));
        _world.Log(() => $"lasting fault at site {_number}: {name}; down: {Core.DescribeDown()}");
        Progress.IsSuspended = false;
        Fault = name;
        await _world.PassAsync(seconds);
        end?.Invoke();
        Progress.Restart();
        await HealAsync();
        Fault = null;
    }

    /// <summary>Resets the connections of nodes that have ended, and opens the client port of new processes.</summary>
    private void Supervise()
    {
        foreach (var (node, (process, _)) in _servers.Where(each => each.Value.Process.HasEnded).ToList())
        {
            _servers.Remove(node);
            process.Kill();
        }
        foreach (var node in Cluster.Nodes.Where(node => node.MayRun && !_servers.ContainsKey(node)))
        {
            var process = new SimulatedProcess(_world, $"node {_number}.{node.Id}", node.Life);
            process.Run(async () =>
            {
                _servers[node] = (process, new NodeServer(node.Node, node.Life, process,
                    (peer, relay) => new NetworkChannel(_world, process, $"http://{AddressOf(peer)}")
                    {
                        Relay = Cluster.Nodes.FirstOrDefault(each => each.Id == relay),
                    }));
                await JoinerOf(node, process).AwaitAdmissionAsync(node.Node, CancellationToken.None);
            });
        }
        LeaseExcuses.Update();
        Progress.Update();
        Excuses.Update();
    }
}
