using System.Text;
using KvStore.Node;
using KvStore.Node.Replicas;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.Simulation.World;

/// <summary>
/// A simulated cluster that runs on one thread. Its time, network, disks and workers are virtual, and one seed
/// determines their behaviour.
/// </summary>
internal sealed class VirtualCluster : IDisposable
{
    /// <summary>
    /// The maximum number of processes that can be paused inside a worker iteration at the same time. The limit is
    /// needed because each paused process stays on the call stack.
    /// </summary>
    private const int NestingMax = 4;

    private static readonly Action Nothing = static () => { };

    private readonly VirtualContext _context;
    private readonly SynchronizationContext? _before = SynchronizationContext.Current;
    private readonly IReadOnlyList<InitialNode> _founders;
    /// <summary>All nodes that have ever existed, in order of id.</summary>
    private readonly List<VirtualNode> _nodes;
    /// <summary>
    /// The number of runnable workers of each node, as of the last call of <see cref="CountRunnable"/>.
    /// </summary>
    private readonly List<int> _runnable;
    private int _nesting;

    public VirtualCluster(ulong seed, int nodes = 3, TextWriter? trace = null, bool encrypts = false,
        VirtualCluster? beside = null)
    {
        // Two clusters that run alternately on one thread must share one synchronization context, so that pending
        // continuations run no matter which cluster is being advanced.
        _context = beside?._context ?? new();
        SynchronizationContext.SetSynchronizationContext(_context);
        (Seed, Encrypts) = (seed, encrypts);
        Random = new VirtualRandom(seed);
        Trace = new TraceLog(Clock, trace);
        Network = new VirtualNetwork(Clock, VirtualRandom.Stream(seed, "network"), Trace);
        _founders = [
            .. Enumerable.Range(1, nodes).Select(
                i => new InitialNode(new NodeId((ulong)i), $"10.0.0.{i}:7100", $"10.0.0.{i}:7200"))];
        _nodes = [.. _founders.Select(founder => new VirtualNode(this, founder.Id))];
        _runnable = [.. _nodes.Select(_ => 0)];
        Nodes = [.. _nodes];
    }

    /// <summary>Adds a machine with an empty disk. Its node needs a node identity before it starts.</summary>
    public VirtualNode AddMachine()
    {
        var node = new VirtualNode(this, new NodeId((ulong)_nodes.Count + 1));
        _nodes.Add(node);
        _runnable.Add(0);
        PutInService(node);
        return node;
    }

    public VirtualNode MachineOf(NodeId id) => _nodes[(int)id.Value - 1];

    public IEnumerable<VirtualNode> NodesIn(string region) =>
        Nodes.Where(node => Network.Regions?.RegionOf(node.Id) == region);

    /// <summary>Cuts the links between a region and all other nodes. Returns the action that mends them.</summary>
    public Action IsolateRegion(string region)
    {
        var cuts = new Faults.Cuts(Network);
        var inside = NodesIn(region).ToList();
        foreach (var node in inside)
            foreach (var other in Nodes.Except(inside)) cuts.Both(node.Id, other.Id);
        return cuts.Mend;
    }

    public void PutInService(VirtualNode node) => Nodes = [.. Nodes, node];

    public void TakeOutOfService(VirtualNode node)
    {
        if (node.IsUp) node.Kill();
        Nodes = [.. Nodes.Where(other => other != node)];
    }

    public ulong Seed { get; }
    public VirtualRandom Random { get; }
    public VirtualClock Clock { get; } = new();
    public DateTimeOffset WallClock =>
        DateTimeOffset.UnixEpoch.AddYears(50).AddTicks(Clock.Now.Nanoseconds / TimeSpan.NanosecondsPerTick);
    public TraceLog Trace { get; }
    public VirtualNetwork Network { get; }
    /// <summary>
    /// The nodes in service. The list is replaced and never modified, because the simulation may advance during a loop
    /// over it.
    /// </summary>
    public IReadOnlyList<VirtualNode> Nodes { get; private set; }
    public IEnumerable<VirtualNode> Up => Nodes.Where(node => node.IsUp);
    public MonotonicTime SoonEnough => Clock.Now + TimeSpan.FromSeconds(5);

    /// <summary>Adjusts the options that <see cref="OptionsOf"/> returns for every node.</summary>
    public Func<NodeOptions, NodeOptions>? Configure { get; set; }

    /// <summary>Adjusts the options of a single start of a node, after all other adjustments.</summary>
    public Func<NodeOptions, NodeOptions>? ConfigureStart { get; init; }

    /// <summary>Whether the nodes start with a <see cref="MemoryStorage.TinyIndexBudget"/>.</summary>
    public bool PagesIndex { get; init; }

    /// <summary>Whether the nodes use encryption at rest, with master keys from <see cref="NodeKeys"/>.</summary>
    public bool Encrypts { get; }

    /// <summary>Whether the nodes have a record cache, which is so small that it evicts all the time.</summary>
    public bool CachesRecords { get; init; }

    /// <inheritdoc cref="MemoryStorage.MemoryRecordStore.SweepsSlowly"/>
    public bool SweepsSlowly { get; init; }

    /// <summary>
    /// The counters of log file compression. The nodes compress their log files only if this is not null.
    /// </summary>
    public MemoryStorage.CompressionCounts? Compression { get; init; }

    /// <summary>Called after each iteration of a worker.</summary>
    public Action<VirtualNode, VirtualWorker>? IterationEnded { get; set; }

    /// <summary>Creates the observer of a node's replicas at its next start, or returns null for none.</summary>
    public Func<VirtualNode, IReplicaObserver?> Observe { get; set; } = static _ => null;

    /// <summary>Whether a violation has stopped the simulation.</summary>
    public bool IsHalted { get; set; }

    public bool MayNest => _nesting < NestingMax;

    /// <summary>Supplies the loggers of a node in place of the trace.</summary>
    public Func<NodeId, ILoggerFactory>? Loggers { get; set; }

    public ILoggerFactory LoggersOf(NodeId id) => Loggers?.Invoke(id)
        ?? (Trace.IsWritten ? new TraceLoggerFactory(Trace, id) : NullLoggerFactory.Instance);

    public NodeOptions OptionsOf(NodeId id)
    {
        var options = new NodeOptions
        {
            Id = id, DataDirectory = $"/data/{id}", Founders = _founders, Token = "test", DataGroups = 2,
            DiskReserveBytes = 1 << 20, WalSegmentBytes = 1 << 20, WalTargetBytes = 20 << 20,
            RecoveryPointInterval = null,
        };
        return Configure?.Invoke(options) ?? options;
    }

    /// <summary>
    /// A value for <see cref="Configure"/> that gives all nodes the same address with different ports.
    /// </summary>
    public static NodeOptions OnOneMachine(NodeOptions options) =>
        options with
        {
            Founders = [
                .. options.Founders.Select(
                    founder => founder with { PeerAddress = $"10.0.0.1:{7200 + founder.Id.Value}" })],
        };

    /// <summary>A value for <see cref="Configure"/> that lets leaders serve reads under their leases.</summary>
    public static NodeOptions WithLeaseReads(NodeOptions options) => options with { LeaseReads = true };

    public static VirtualCluster Started(ulong seed, int nodes = 3, Func<NodeOptions, NodeOptions>? configure = null)
    {
        var cluster = new VirtualCluster(seed, nodes) { Configure = configure };
        foreach (var node in cluster.Nodes) node.Start();
        cluster.WaitUntilReady();
        return cluster;
    }

    public void WaitUntilReady() =>
        RunUntil(() => Up.All(node => node.Node.NotReadyReason is null), TimeSpan.FromSeconds(30),
            () => string.Join("; ", Up.Select(node => $"{node.Id}: {node.Node.NotReadyReason}")));

    /// <summary>
    /// Advances the simulation until the condition holds. Throws if that takes more virtual time than
    /// <paramref name="limit"/>.
    /// </summary>
    public void RunUntil(Func<bool> condition, TimeSpan limit, Func<string>? state = null)
    {
        var end = Clock.Now + limit;
        while (!condition())
        {
            if (Clock.Now >= end)
                throw new SimulationException(
                    $"seed {Seed}: not within {limit}: {state?.Invoke()} {string.Join("; ", Up.Select(node => node.Node.Failure))}");
            Step();
        }
    }

    public void RunFor(TimeSpan time)
    {
        var end = Clock.Now + time;
        Clock.At(end, Nothing);
        while (Clock.Now < end && !IsHalted) Step();
    }

    /// <summary>
    /// Runs the rest of the simulation while the process <paramref name="standing"/> is paused within a worker
    /// iteration. Returns when <paramref name="time"/> has passed, the paused process has died, or the task is complete.
    /// </summary>
    public void RunAside(TimeSpan time, NodeLife standing, Task? awaited = null)
    {
        _nesting++;
        var end = Clock.Now + time;
        Clock.At(end, Nothing);
        while (Clock.Now < end && !standing.HasEnded && !IsHalted && awaited?.IsCompleted != true) Step();
        _nesting--;
    }

    public Task DelayAsync(TimeSpan time)
    {
        var due = new TaskCompletionSource();
        Clock.At(Clock.Now + time, due.SetResult);
        return due.Task;
    }

    public T Run<T>(Task<T> task)
    {
        RunUntil(() => task.IsCompleted, TimeSpan.FromSeconds(60));
        return task.GetAwaiter().GetResult();
    }

    public T Run<T>(ValueTask<T> task) => task.IsCompleted ? task.Result : Run(task.AsTask());

    public void Run(Task task)
    {
        RunUntil(() => task.IsCompleted, TimeSpan.FromSeconds(60));
        task.GetAwaiter().GetResult();
    }

    /// <summary>
    /// Runs a continuation, a due event or an iteration of a random worker. If there is none, time advances.
    /// </summary>
    private void Step()
    {
        if (_context.RunOne() || Clock.RunDue()) return;
        var now = Clock.Now.Nanoseconds;
        var (runnable, next) = CountRunnable(now);
        if (runnable > 0)
        {
            var (node, worker) = FindRunnable(Random.Next(runnable), now);
            Trace.Turn(node.Id, worker.Name);
            worker.RunIteration();
            // Advance the clock after each iteration, so that no two inputs of a worker loop have the same timestamp.
            Clock.Advance(Clock.Now + TimeSpan.FromMicroseconds(1 + Random.Next(20)));
            IterationEnded?.Invoke(node, worker);
            return;
        }
        if (Clock.NextEvent is { } due) next = Math.Min(next, due.Nanoseconds);
        if (next == long.MaxValue) throw new SimulationException($"seed {Seed}: nothing will ever happen again");
        Clock.Advance(new MonotonicTime(next));
    }

    /// <summary>Returns the number of runnable workers, and the time at which the next one becomes runnable.</summary>
    private (int Runnable, long Next) CountRunnable(long now)
    {
        var (runnable, next) = (0, long.MaxValue);
        for (var i = 0; i < _nodes.Count; i++)
        {
            var node = _nodes[i];
            var (here, nextHere) = node.MayRun ? node.Workers.Count(now) : (0, long.MaxValue);
            _runnable[i] = here;
            runnable += here;
            if (nextHere < next) next = nextHere;
        }
        return (runnable, next);
    }

    /// <summary>Finds one of the workers that <see cref="CountRunnable"/> has counted.</summary>
    private (VirtualNode Node, VirtualWorker Worker) FindRunnable(int number, long now)
    {
        var place = 0;
        for (; number >= _runnable[place]; place++) number -= _runnable[place];
        var node = _nodes[place];
        var times = node.Workers.RunnableFrom;
        for (var i = 0; i < times.Length; i++)
            if (times[i] <= now && number-- == 0) return (node, node.Workers.Workers[i]);
        throw new InvalidOperationException("less may run than was counted");
    }

    /// <summary>
    /// The cluster map of the first running node that has a map. If no node has a map, as after a power cut of all
    /// nodes, the getter advances the simulation until a node has replayed the map from its log.
    /// </summary>
    public ClusterMap Map
    {
        get
        {
            if (Up.All(node => node.Node.Map is null))
                RunUntil(() => Up.Any(node => node.Node.Map is not null), TimeSpan.FromSeconds(30));
            return Up.Select(node => node.Node.Map).First(map => map is not null)!;
        }
    }

    public RangeDescriptor RangeOf(string key) => Map.Resolve(KeyspaceId.Default, Encoding.UTF8.GetBytes(key))!;

    public VirtualNode? LeaderOf(GroupId group) =>
        Up.Where(node => node.Node.Leads(group)).MaxBy(node => node.Node.TermOf(group));

    public VirtualNode WaitForLeaderOf(GroupId group)
    {
        RunUntil(() => LeaderOf(group) is not null, TimeSpan.FromSeconds(10));
        return LeaderOf(group)!;
    }

    /// <summary>Proposes a put at the leader of the key's group, and waits for the outcome.</summary>
    public CommandResult Put(string key, string value)
    {
        var range = RangeOf(key);
        return Run(Propose(WaitForLeaderOf(range.Group), range, VirtualBatch.Put(key, value)))[0];
    }

    /// <summary>Retries a put until it is acknowledged. Use it only where a duplicate is harmless.</summary>
    public void PutUntilAcknowledged(string key, string value)
    {
        for (var attempt = 0; ; attempt++)
        {
            try
            {
                Put(key, value);
                return;
            }
            catch (NodeException) when (attempt < 50)
            {
                RunFor(TimeSpan.FromMilliseconds(100));
            }
        }
    }

    public Task<IReadOnlyList<CommandResult>> Propose(VirtualNode node, RangeDescriptor range,
        params Command[] commands)
    {
        var batch = VirtualBatch.Of(range, SoonEnough, null, commands);
        node.Node.Writes.Propose(batch);
        return batch.Done;
    }

    public string? Get(string key, ReadConsistency consistency = ReadConsistency.Linearizable, VirtualNode? at = null,
        TimeSpan maxStaleness = default)
    {
        var range = RangeOf(key);
        var node = at ?? WaitForLeaderOf(range.Group);
        var answer =
            Run(node.Node.Reads.GetAsync(
                new GetQuery(new RangeRoute(range.Id, range.Epoch), Encoding.UTF8.GetBytes(key), consistency,
                    maxStaleness, null), CancellationToken.None));
        return answer.Value is { } value ? Encoding.UTF8.GetString(value.Value.Span) : null;
    }

    public LogIndex OpenSession(GroupId group)
    {
        var done = new TaskCompletionSource<LogIndex>();
        WaitForLeaderOf(group).Node.Writes.OpenSession(group, SoonEnough, (index, error) =>
        {
            if (error is null) done.SetResult(index);
            else done.SetException(new NodeException(error));
        });
        return Run(done.Task);
    }

    public ReplicaStatus StatusOf(VirtualNode node, GroupId group) =>
        node.Node.StatusOf(group) ?? throw new InvalidOperationException($"Node {node.Id} lacks group {group}.");

    /// <summary>
    /// Waits until all replicas of a group have applied the same entries and have equal state hashes.
    /// </summary>
    public void WaitUntilConverged(GroupId group)
    {
        RunUntil(
            () => Up.Select(node => StatusOf(node, group)).Select(status => (status.Applied, status.StateHash))
                .Distinct().Count() == 1
            && Up.All(node => StatusOf(node, group) is var status && status.Applied == status.Last),
            TimeSpan.FromSeconds(30),
            () => string.Join("; ", Up.Select(node => StatusOf(node, group))));
        if (Up.FirstOrDefault(node => StatusOf(node, group).Alarm is not null) is { } alarmed)
            throw new SimulationException($"seed {Seed}: node {alarmed.Id}: {StatusOf(alarmed, group).Alarm}");
    }

    public void Dispose() => SynchronizationContext.SetSynchronizationContext(_before);
}
