using System.Text;
using KvStore.Raft;
using KvStore.Simulation.Checks;
using KvStore.Simulation.Clients;
using KvStore.Simulation.CrossGroup;
using KvStore.Simulation.Faults;
using KvStore.Simulation.HandOffs;
using KvStore.Simulation.Workloads;
using KvStore.Simulation.World;
using KvStore.StateMachine;
using KvStore.StateMachine.CrossRange;
using KvStore.StateMachine.Locks;
using KvStore.StateMachine.Placement;

namespace KvStore.Simulation.Running;

/// <summary>
/// Runs one seed in phases: it bootstraps the cluster, runs clients under faults (safety), requires a healed majority
/// to make progress (liveness), reads the final state, and runs the checks that need the whole history.
/// </summary>
internal sealed class SimulationRun : IDisposable
{
    private const int ClientsPerCrossGroupWorkload = 8;

    private readonly Nemesis _nemesis;
    private readonly ReplicaBook _book;
    private readonly FaultPlan _plan;
    private readonly RandomHandOffs? _handOffs;
    private readonly RandomPolicies? _policies;
    private readonly IReadOnlyList<IWorkload> _workloads;
    private int _historyNumbers = 1_000_000;
    private int _clientsRunning;
    private long _operations;
    private readonly SortedDictionary<string, long> _counts = new(StringComparer.Ordinal);

    public SimulationRun(ulong seed, SimulationOptions options)
    {
        (Seed, Options) = (seed, options);
        Shape = ClusterShape.Of(seed, options.HasSpareNodes || options.ChangesPolicies);
        CrossesGroups = WorkloadList.CrossesGroups(options.Workload);
        if (CrossesGroups || options.MovesRanges) Shape = Shape.WithSeveralGroups(seed);
        var reclaims = WorkloadList.Reclaims(options.Workload);
        var compresses = WorkloadList.Compresses(options.Workload);
        if (reclaims || compresses) Shape = Shape.ForReclamation();
        if (options.OnlyFaults.Contains(SuspendMachine.FaultName)) Shape = Shape.WithSuspendedClocks();
        if (options.Upgrades) Shape = Shape.AtVersion(ClusterVersions.Minimum - 1);
        Cluster = new VirtualCluster(seed, Shape.Nodes, options.Trace, options.Encrypts)
        {
            Configure = options.OnOneMachine
                ? node => VirtualCluster.OnOneMachine(Shape.Configure(node)) : Shape.Configure,
            PagesIndex = options.PagesIndex, SweepsSlowly = reclaims, Compression = compresses ? new() : null,
            CachesRecords = seed % 2 == 1,
            ConfigureStart = options.MixesSettings ? new MixedSettings(seed).Vary : null,
        };
        if (options.HasRegions) Cluster.Network.Regions = RegionLayout.Of(seed);
        if (options.ChangesPolicies) _policies = new RandomPolicies(this);
        Findings = new Findings(() => Cluster.IsHalted = true);
        Machines = new Machines(this);
        Operator = new Operator(this);
        ClientNetwork = new ClientNetwork(Cluster) { Forwarding = options.Forwards ? new(this) : null };
        Freshness = new FreshnessCheck(Cluster.Clock, Findings)
        {
            TrustsLeases = TrustsLeases, FollowsKeys = options.MovesRanges,
        };
        SessionAnswers = new SessionAnswersCheck(Findings);
        Answers = new AnswersCheck(Cluster.Clock, Findings);
        _book = new ReplicaBook(
        [
            .. CheckList.Make(Findings, TrustsLeases,
                replica => Machines.IsCorrupt(Cluster.MachineOf(replica.Node))),
            new LiveCopiesCheck(Findings, Cluster),
        ]);
        Replicas = new ReplicaWatch(Cluster, _book);
        _plan = FaultPlan.Of(seed, options.Duration,
            [
                .. CrossesGroups ? FaultList.AcrossGroups : [], .. options.HasRegions ? FaultList.AcrossRegions : [],
                .. options.PagesIndex ? FaultList.InPages : [],
            ],
            options.OnlyFaults);
        _nemesis = new Nemesis(this, _plan);
        CrossGroup = new CrossGroupScene(this, _plan);
        Owners = new SingleOwnerCheck(Findings);
        if (options.MovesRanges)
        {
            _handOffs = new RandomHandOffs(this, _plan);
            Replicas.IterationEnded = replica =>
            {
                if (Owners.Observe(replica) is { } changed) CrossGroup.Log.Record(changed);
            };
        }
        _workloads = WorkloadList.Make(this, options.Workload);
    }

    public ulong Seed { get; }
    public SimulationOptions Options { get; }
    public ClusterShape Shape { get; }
    public VirtualCluster Cluster { get; }
    public Findings Findings { get; }
    public ReplicaWatch Replicas { get; }
    public Machines Machines { get; }
    public Operator Operator { get; }
    public ClientNetwork ClientNetwork { get; }
    public FreshnessCheck Freshness { get; }
    public SessionAnswersCheck SessionAnswers { get; }
    public AnswersCheck Answers { get; }

    /// <summary>The check that every key has one owner. It is active only in runs that move ranges.</summary>
    public SingleOwnerCheck Owners { get; }

    /// <summary>Whether a workload spans groups. Only then is <see cref="CrossGroup"/> active.</summary>
    public bool CrossesGroups { get; }

    public CrossGroupScene CrossGroup { get; }

    public TimeSpan ThinkTimeMin => TimeSpan.FromMilliseconds(20);
    public TimeSpan ThinkTimeMax => TimeSpan.FromMilliseconds(150);

    /// <summary>
    /// Whether clocks stay within the drift that the leader lease tolerates. Otherwise no node serves lease reads.
    /// </summary>
    public bool TrustsLeases => Shape.ClocksKeepTheirBound;

    /// <summary>The number of groups, including the meta group.</summary>
    public int Groups => 1 + Shape.DataGroups;

    /// <summary>Whether the clients must stop.</summary>
    public bool IsOver { get; private set; }

    public bool IsHalted => Cluster.IsHalted;

    /// <summary>Whether a fault has filled a disk at any time.</summary>
    public bool DiskWasFull { get; set; }

    /// <summary>The number of times that any replica has become the leader of its group.</summary>
    public long Leaderships => _book.Leaderships;

    public int NewHistoryNumber() => _historyNumbers++;

    public void OperationAnswered() => _operations++;

    /// <summary>Counts an event of a workload for the summary.</summary>
    public void Count(string what, long times = 1) => _counts[what] = _counts.GetValueOrDefault(what) + times;

    /// <summary>Returns the group that owns the lock, or null if no cluster map is known yet.</summary>
    public GroupId? HomeOf(string name) => NewestMap()?.Resolve(KeyspaceId.System, LockKeys.KeyOf(name))?.Group;

    public RangeDescriptor? RangeOf(string key) =>
        NewestMap()?.Resolve(KeyspaceId.Default, Encoding.UTF8.GetBytes(key));

    /// <summary>
    /// Returns the newest cluster map that any node has had so far. The map is cached, so that clients still have one
    /// while all nodes are down.
    /// </summary>
    public ClusterMap? NewestMap()
    {
        foreach (var node in Cluster.Nodes)
            if (node.IsUp && node.Node.Map is { } map && (KnownMap is null || map.Revision > KnownMap.Revision))
                KnownMap = map;
        return KnownMap;
    }

    public ClusterMap? KnownMap { get; private set; }

    public string DescribeDown() =>
        string.Join(", ",
            Cluster.Nodes.Where(node => !node.IsUp || node.IsFrozen).Select(
                node => node.IsUp ? $"{node.Id} (still)" : $"{node.Id}"));

    public SimulationOutcome Run()
    {
        try
        {
            StartCluster();
            RunUnderFaults();
            new Recovery(this).Run();
            _policies?.WaitUntilMet();
            _handOffs?.WaitUntilEnded();
            if (CrossesGroups) SettleTransactions();
            ReadEverything();
            if (CrossesGroups) CrossGroup.WaitUntilSettled();
            Answers.Finish();
        }
        catch (SimulationException stuck)
        {
            Findings.Report("liveness", stuck.Message, SimulationVerdict.Stuck);
        }
        catch (Exception unexpected)
        {
            Findings.Report("exception", unexpected.ToString());
        }
        if (Findings.First is null && CrossesGroups) CrossGroup.Finish();
        if (Findings.First is null)
            foreach (var workload in _workloads) workload.Finish();
        if (Cluster.Compression is { } counts) Count("compressed log files recovered", counts.RecoveredFiles);
        if (Cluster.Network.FramesRelayed > 0) Count("frames relayed", Cluster.Network.FramesRelayed);
        var coordinators = Cluster.Nodes.SelectMany(node => node.TransactionCounts);
        foreach (var protocol in Enum.GetValues<CommitProtocol>())
            if (coordinators.Sum(each => each.CompletedWith(protocol)) is > 0 and var completed)
                Count($"{protocol.ToString().ToLowerInvariant()} transactions", completed);
        return Outcome();
    }

    private void StartCluster()
    {
        foreach (var node in Cluster.Nodes)
        {
            node.Clock.StartFrom(new MonotonicTime(Cluster.Random.Between(1_000_000_000, 1_000_000_000_000)));
            Machines.Start(node);
        }
        if (Options.Upgrades) new RaiseFaults(this).Run();
        new Recovery(this).WaitUntilReady(Cluster.Nodes);
    }

    private void RunUnderFaults()
    {
        var count =
            Options.Clients ?? (CrossesGroups ? ClientsPerCrossGroupWorkload * _workloads.Count : Shape.Clients);
        if (CrossesGroups) CrossGroup.Start();
        _handOffs?.Start(_workloads.SelectMany(workload => workload.SplitKeys));
        if (Options.Upgrades) Watch(Operator.UpgradeAsync());
        if (Options.Encrypts)
            foreach (var node in Cluster.Nodes) Watch(new KeyRewrites(this, node).RunAsync());
        if (_policies is not null) Watch(_policies.RunAsync());
        for (var i = 0; i < count; i++) Watch(_workloads[i % _workloads.Count].RunAsync(new SimulatedClient(this, i)));
        if (_workloads.All(workload => workload.Faults == FaultSource.Plan))
        {
            _nemesis.Start();
            if (Shape.HasSpareNodes) new ReplicaMoves(this).Start();
            if (Options.HasSpareNodes)
            {
                Watch(new Repairs(this).RunAsync());
                Watch(new NodeTurnover(this).RunAsync());
            }
        }
        Cluster.RunFor(Options.Duration);
        _nemesis.EndAll();
        IsOver = true;
    }

    /// <summary>Awaits a client's task and reports any exception, which indicates a bug in the simulator.</summary>
    private async void Watch(Task client)
    {
        _clientsRunning++;
        try
        {
            await client;
        }
        catch (Exception mistake)
        {
            Findings.Report("client", mistake.ToString());
        }
        _clientsRunning--;
    }

    private void SettleTransactions()
    {
        CrossGroup.WaitUntilSettled();
        if (IsHalted) return;
        Watch(new ContentionCheck(this).RunAsync());
        WaitForClients();
    }

    private void ReadEverything()
    {
        if (IsHalted) return;
        for (var i = 0; i < _workloads.Count;
             i++)
            Watch(_workloads[i].ReadAllAsync(new SimulatedClient(this, NewHistoryNumber())));
        WaitForClients();
    }

    public void WaitForClients() =>
        new Recovery(this).Wait(() => _clientsRunning == 0, () => $"{_clientsRunning} clients have not ended");

    private SimulationOutcome Outcome() => new()
    {
        Seed = Seed,
        Verdict = Findings.First?.Verdict ?? SimulationVerdict.Passed,
        Check = Findings.First?.Check,
        Message = Findings.First?.Message,
        Replay = ReplayCommand.Of(Seed, Options),
        Simulated = TimeSpan.FromTicks(Cluster.Clock.Now.Nanoseconds / 100),
        Operations = _operations,
        Counts = _counts,
        Changes = _book.Changes,
        Faults = _nemesis.Injected,
        FaultsPlanned = _plan.Faults.Count,
        TraceHash = Cluster.Trace.Hash,
        TraceSeconds = Cluster.Trace.Seconds,
    };

    public void Dispose() => Cluster.Dispose();
}
