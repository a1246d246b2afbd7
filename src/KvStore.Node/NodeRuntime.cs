using KvStore.Node.Admission;
using KvStore.Node.Apply;
using KvStore.Node.Balancing;
using KvStore.Node.Calls;
using KvStore.Node.Checkpoints;
using KvStore.Node.Consensus;
using KvStore.Node.Disk;
using KvStore.Node.Expiry;
using KvStore.Node.Forwarding;
using KvStore.Node.HandOffs;
using KvStore.Node.Health;
using KvStore.Node.Indexes;
using KvStore.Node.Keyspaces;
using KvStore.Node.Leadership;
using KvStore.Node.Locks;
using KvStore.Node.Membership;
using KvStore.Node.Memory;
using KvStore.Node.Reads;
using KvStore.Node.Repair;
using KvStore.Node.Replicas;
using KvStore.Node.Reports;
using KvStore.Node.Routing;
using KvStore.Node.Runtime;
using KvStore.Node.SnapshotReads;
using KvStore.Node.Snapshots;
using KvStore.Node.Startup;
using KvStore.Node.Transactions;
using KvStore.Node.Transport;
using KvStore.Node.Watches;
using KvStore.Node.Workers;
using KvStore.Node.Writes;
using KvStore.Raft;
using KvStore.Shared.Versions;
using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Placement;
using KvStore.Storage.Engine;
using KvStore.Storage.Wal;
using Microsoft.Extensions.Logging;

namespace KvStore.Node;

/// <summary>The composition root of a node: it creates the workers and their collaborators, and starts them.</summary>
internal sealed class NodeRuntime
{
    private readonly NodeOptions _options;
    private readonly NodeServices _services;
    private readonly BackgroundWorker _background;
    private readonly AddressPublisher _addressPublisher;
    private readonly SnapshotReceiver _receiver;
    private readonly FrameRouter _frames;
    private readonly HandOffScheduler _handOffLeaders;
    private readonly QueryServer _queries;
    private readonly HealthMonitor _healthMonitor;
    private readonly ReplicaRepairs _repairs;
    private readonly LogRepairs _logRepairs;
    private readonly StoreCopies _storeCopies;
    private int _stopping;

    /// <remarks>
    /// The order of construction fixes the order of timers and of random draws, on which simulation seeds depend.
    /// </remarks>
    public NodeRuntime(NodeOptions options, NodeServices services, DataDirectory directory, Wal wal,
        NodeFailure failure, SeededRandom random, ILogger logger)
    {
        (_options, _services) = (options, services);
        var (time, transport) = (services.Time, services.Transport);
        Peers = new PeerIdentities(
            services.FileSystem, options.DataDirectory, directory.Identity, () => View.Map, logger);
        Budgets = new NodeBudgets(options);
        Memory = new MemoryPressure(options.Id)
        {
            Gauge = services.MemoryGauge, Cache = services.RecordStores.Cache, Clients = new(options.Memory),
        };
        _background = new BackgroundWorker(time, failure);
        var maintenance = new MaintenanceQueue(_background,
            () => View.Replicas.Select(replica => View.FindApplier(replica.Group)).OfType<ReplicaApplier>(),
            IsDiskScarce)
        {
            Measures = services.Measures, Pace = new SweepPace(options.Id, () => View, services.WallClock),
        };
        if (options.CompressesLogFiles)
        {
            Compression = new LogCompressionWorker(() => View, maintenance, IsDiskScarce, Admission, time, failure)
            {
                Measures = services.Measures, Delay = options.CompressionDelay,
                AvailableBytes = () => services.FileSystem.AvailableBytes(options.DataDirectory),
            };
            maintenance.IsCompressing = () => Compression.IsBusy;
        }
        var checkpoints = new ReplicaCheckpoints(Registry, maintenance, _background, directory, logger);
        Isolation = new Isolation(options.Id, () => View, RoundTrips);
        Health = new NodeHealth(options.Id, new PeerReports(), () => View.Map, time);
        WalWriter = new WalWriter(wal, time, failure, services.Measures, () => View, checkpoints.TryRequest)
        {
            Syncs = Health.Syncs, RoundTrips = RoundTrips,
            Files = new WalFileGuard(wal.Integrity.DeletedFiles, directory, options.WalFileCheckInterval, logger),
        };
        _healthMonitor =
            new HealthMonitor(options.Id, Health, WalWriter, RoundTrips, () => View.Map, services, failure, logger);

        Membership = new NodeMembership(options, directory, Peers, Registry, transport, _background, failure,
            createMeta: meta => Factory!.CreateMissing([meta]));
        Peers.GivenUp += Membership.ReplicasAbandoned;

        Admission.CopyLimit.BytesPerSecond = options.CopyBytesPerSecondMax;
        var sender = new SnapshotSender(_background, transport, time, Admission, RoundTrips, random, logger)
        {
            Memory = Memory, ServesRequests = () => FormatGate.IsOpen(services.RecordStores),
        };
        var room = new DiskSpaceGuard(services.FileSystem, options, WalWriter);
        _background.AddTimer(room.RetryWaiting);
        _receiver = new SnapshotReceiver(_background, transport, time, maintenance, BeginInstall, room, logger)
        {
            Replaced = group => services.RecordStoresOf(group).Replaced(), Memory = Memory, Loader = new(StartLoader),
        };
        var removal = new ReplicaRemoval(directory, _background, maintenance, _receiver, WalWriter,
            group => View.FindApplier(group), ReplicaRemoved, logger)
        {
            CloseUnusedStore = AbandonRepairs,
        };

        LeaseTrust = new LeaseReadSwitch(options.LeaseReads);
        var promiseLimit = new PromiseLimit(options, directory, services.FileSystem, time.Now, logger);
        _background.AddTimer(promiseLimit.LowerWhenDue);
        CallWorkers = new CallWorkers(options.ReplicaLoops, (all, number) =>
            new GroupCalls(options, () => View, transport, time, RoundTrips, random.Next(), failure, all, number));
        _addressPublisher = new AddressPublisher(options, () => View.Map, Calls, time, logger);
        _background.AddTimer(new MinimumVersionRaise(() => View.Map, Calls, logger).RequestIfDue);
        Watches = new WatchHub(options, Memory, time, () => View, failure);
        var uses = new MemoryUseEstimator(() => View, services.RecordStores, Watches, transport, Memory);
        MemoryMonitor = services.MemoryGauge is { } gauge
            ? new MemoryMonitor(gauge, options.Memory, Memory, uses.Estimate, uses.SpareBytes, time, failure, logger)
                { LargestStateBytes = uses.LargestStateBytes }
            : null;
        HandOffWaits = new HandOffWaits(services.Workers, time, options.QueueBytesMax, failure);
        var counts = new TransactionCounts();
        var lockedReads = new BlockedReads(Calls, time, counts);
        Reads = new ReadPath(Registry, LeaseTrust, lockedReads, HandOffWaits, failure, options.LeaderTimeout, time);
        Groups = new GroupExistenceCheck(Registry, Reads);
        var handOffs = new HandOffServices(options, () => View, new HandOffWorker(services.Workers, time, failure),
            Calls, Admission, HandOffWaits, new HandOffCounts(), logger);
        _handOffLeaders = new HandOffScheduler(handOffs, failure);
        HandOffs = new HandOffOperations(handOffs, _handOffLeaders);
        RangeReports = new RangeReports(() => View, Calls, HandOffs);
        Balancer = new Balancer(handOffs, RangeReports, services.WallClock);
        var moving =
            new HandOffWriteRetrier(() => View, HandOffWaits, options.LeaderTimeout, time, batch =>
                Writes!.Propose(batch));
        Transactions = new TransactionDispatcher(CallWorkers, lockedReads, HandOffWaits,
            new TransactionServices(options, () => View, time, services.WallClock, Groups, moving, counts, logger)
            {
                Propose = batch => Writes!.Propose(batch), Answer = (batch, results) => Writes!.Answer(batch, results),
                Observer = services.Observer,
            });
        Writes = new WritePath(options, Budgets, Registry, WalWriter, Calls, Transactions, moving,
            failure, time, () => IsStopping);
        Keyspaces = new KeyspaceOperations(Registry, Calls, HandOffWaits, time);
        Snapshots = new SnapshotOperations(Registry, Calls, Transactions.KeyLocks, HandOffWaits, Writes);
        var keyReads = new KeyReads(Registry, Reads, Calls, options.LeaderTimeout, time);
        ConsistentReads = new ConsistentReads(Registry, Calls, keyReads, Snapshots);
        StandbyIndexes = new StandbyIndexes(Calls, Keyspaces, ConsistentReads);
        var indexBuilder = new IndexBuilder(Registry, Calls, Keyspaces, ConsistentReads, StandbyIndexes,
            new BuildPace(options.IndexBuildRecordsPerSecond, HandOffWaits, time), time, () => IsStopping, failure,
            logger);
        var fetcher = new RecordFetcher(Calls, Registry.Addresses, time);
        _queries = new QueryServer(Reads, RangeReports, Keyspaces, keyReads, () => View.Map, options.LeaderTimeout)
        {
            Entries = new EntryServer(WalWriter),
            Previews = new PreviewServer(Registry, Reads, time),
            IndexSteps = new IndexStepServer(Reads, Writes, options.LeaderTimeout, time),
            Records = new RecordServer(() => View), LostRecords = new LostRecordServer(() => View, Reads, fetcher),
        };
        var repairWorker = new TaskWorker("repair", services.Workers, time, failure);
        _repairs = new ReplicaRepairs(
            new RepairServices(repairWorker, _background, maintenance, fetcher, Admission, logger));
        var substitutes = new RecordSubstitutes(fetcher, services.Workers, time);
        var corrupt = new CorruptReplicaReplacer(directory, () => View, Calls, removal, _repairs, logger);
        var restart = new IndexPageRestart(options.Id, () => View, RoundTrips, Admission, services.WallClock);
        _logRepairs = new LogRepairs(options, directory, () => View, Calls, WalWriter, repairWorker, _background,
            StartRepaired, logger);
        _storeCopies = new StoreCopies(services, directory, () => View, _background, WalWriter, room, Memory, logger)
        {
            SourcesOf = group => [.. _logRepairs.SourcesOf(group).Union(Peers.ListKnown()).Except([options.Id])],
            IsOutdated = replica => replica <= Outdated!.Last,
            CloseOldStore = _logRepairs.Abandon,
            StartReplica = StartRepaired,
        };
        _background.AddTimer(now =>
        {
            restart.ExitIfDue(now);

            // Both check once per second, and the copies also do so while the node has no map.
            var (rebuildsAt, copiesAt) = (corrupt.RepairReplicas(now), _storeCopies.AskForCopies(now));
            return rebuildsAt ?? copiesAt;
        });

        Outdated = new OutdatedReplicas(services.FileSystem, directory.Path, () => View, logger);
        var led = new LedGroupCounter(() => View);
        var leaders = new LeadershipLogger(options, logger, services.Events);
        var leaderServices = new LeaderServices(Calls, Balancer)
        {
            SweepTransactions = (replica, swept) => Transactions.Of(replica.Group).Sweep(replica, swept),
            DriveHandOffs = _handOffLeaders.StartNextTask,
            CreateIndexedExpiry = replica => new IndexedExpiryTasks(replica, Reads, Writes, time, () => View.Map),
            FoundersVersion = () => Membership.InitialMembersVersion, BuildIndexes = indexBuilder.StartBuilds,
            Sources = new SourceVerifier(() => View, repairWorker),
        };
        var longApply = new SlowApplyPool(services.Workers, failure);
        Workers = new ReplicaWorkers(
            [.. Enumerable.Range(0, options.ReplicaLoops).Select(NewLoop)],
            [.. Enumerable.Range(0, options.ApplyWorkers).Select(NewApplyWorker)]);
        Factory = new ReplicaFactory(options, services, directory, wal, Registry, Workers, Membership, removal,
            Outdated, _logRepairs, _background, room, promiseLimit.Earlier, random, logger)
        {
            StoreCopies = _storeCopies,
        };
        Links = new LinkTable(transport, RoundTrips, options.Id, logger);
        var meter = new RoundTripMeter(options, RoundTrips, Links, () => View.Map, transport, time, logger);
        _background.AddTimer(meter.Tick);
        Forwarder = new Forwarder(Registry, RoundTrips, Links, services, failure);
        _frames = new FrameRouter(Peers, Membership, Registry, Workers, corrupt, CallWorkers, sender, _receiver,
            _background, meter, Forwarder, Health.Peers, _storeCopies, time);

        bool IsDiskScarce() => services.FileSystem.AvailableBytes(options.DataDirectory) / 2 < options.DiskReserveBytes;

        BackgroundWorker StartLoader()
        {
            var loader = new BackgroundWorker(time, failure, "snapshot loader");
            loader.StartOn(services.Workers);
            return loader;
        }

        SnapshotInstall BeginInstall(ReplicaApplier applier) => GroupStore.BeginInstall(services.FileSystem,
            directory.Group(applier.Replica.Group), services.RecordStoresOf(applier.Replica.Group), logger);

        (ReplicaLoop, DriverServices) NewLoop(int number) => (
            new ReplicaLoop(number, time, transport, WalWriter, options.HeartbeatInterval, failure),
            new DriverServices(options, WalWriter, Registry.Addresses, sender, new EntryPayloadWriter(), random, logger)
            {
                IndexToForget = wal.IndexToForget, Map = () => View.Map, Observer = services.Observer,
                LeaseTrust = LeaseTrust, Leaders = leaders, Removal = removal, Led = led, Outdated = Outdated,
                WallClock = services.WallClock, Budgets = Budgets, RoundTrips = RoundTrips, Memory = Memory,
                Isolation = Isolation, LockWaits = LockWaits, PromiseLimit = promiseLimit,
                CpuUsage = () => new(services.CpuTimePerCore(), services.GarbageCollectionTime(),
                    services.Cores.Processors, Health.Status.Measures.Cores),
                Health = Health, IndexToRelease = WalWriter.IndexToRelease,
                CreateLeaderTasks = (replica, raft, clock, proposals, followers, driver) =>
                    new LeaderTasks(replica, raft, clock, proposals, followers, driver, leaderServices),
            });

        (ApplyWorker, ApplierServices) NewApplyWorker(int number) => (
            new ApplyWorker(number, failure) { Index = services.RecordStores.Index },
            new ApplierServices(options, maintenance, Registry.Addresses, new OutgoingFrames(transport), logger)
            {
                Time = time, Measures = services.Measures, MapApplied = MapApplied, Events = services.Events,
                Checkpointed = checkpoints.Completed, Observer = services.Observer, LockWaits = LockWaits,
                LongApply = longApply, Budgets = Budgets, Admission = Admission, FetchSubstitute = substitutes.Fetch,
                Park = (replica, batch, results) => Transactions.Of(replica.Group).Park(replica, batch, results),
                Coordinate = Writes.Answer,
                TryRepeat = moving.TryRepeat, HandOffChanged = HandOffWaits.Wake, HasRoomToCopy = Memory.HasRoomToCopy,
            });
    }

    public ReplicaRegistry Registry { get; } = new();
    public NodeBudgets Budgets { get; }
    public MemoryPressure Memory { get; }
    public MemoryMonitor? MemoryMonitor { get; }
    public BackgroundAdmission Admission { get; } = new();
    /// <summary>Null if the node does not compress log files.</summary>
    public LogCompressionWorker? Compression { get; }
    public ReplicaFactory Factory { get; }
    public ReplicaWorkers Workers { get; }
    public NodeMembership Membership { get; }
    public OutdatedReplicas Outdated { get; }
    public WalWriter WalWriter { get; }
    public NodeHealth Health { get; }

    public LeaseReadSwitch LeaseTrust { get; }
    public RoundTrips RoundTrips { get; } = new();
    public Isolation Isolation { get; }
    public CallWorkers CallWorkers { get; }
    public LinkTable Links { get; }

    /// <summary>The worker for calls that belong to no group's traffic.</summary>
    public GroupCalls Calls => CallWorkers.All[0];
    public Forwarder Forwarder { get; }
    public WatchHub Watches { get; }
    public LockWaits LockWaits { get; } = new();
    public PeerIdentities Peers { get; }
    public ReadPath Reads { get; }
    public GroupExistenceCheck Groups { get; }
    public KeyspaceOperations Keyspaces { get; }
    public SnapshotOperations Snapshots { get; }
    public ConsistentReads ConsistentReads { get; }
    public StandbyIndexes StandbyIndexes { get; }

    public TransactionDispatcher Transactions { get; }

    public HandOffOperations HandOffs { get; }

    public HandOffWaits HandOffWaits { get; }

    public RangeReports RangeReports { get; }

    public Balancer Balancer { get; }

    public WritePath Writes { get; }

    public bool IsStopping => Volatile.Read(ref _stopping) != 0;

    private NodeView View => Registry.View;

    /// <summary>Starts every worker, and with them the replicas that were found on disk.</summary>
    public void Start()
    {
        MemoryMonitor?.StartOn(_services.Workers);
        _services.Transport.Receive(_frames);
        WalWriter.StartOn(_services.Workers);
        _background.StartOn(_services.Workers);
        foreach (var calls in CallWorkers.All) calls.Start(_services.Workers, Transactions.On(calls), _queries);
        foreach (var worker in Workers.ApplyWorkers) worker.StartOn(_services.Workers);
        foreach (var loop in Workers.Loops) loop.StartOn(_services.Workers);
        Watches.StartOn(_services.Workers);
        _healthMonitor.StartOn(_services.Workers);
        Compression?.StartOn(_services.Workers);
        Membership.Start();
        if (View.Map is { } map) MapApplied(map);
        _logRepairs.Start();
    }

    private void StartRepaired(RecoveredReplica repaired)
    {
        Factory.AddRecovered(repaired);

        // Any job makes the applier announce its map. An election may need the links to the nodes of that map.
        if (View.FindApplier(repaired.Group) is { } started)
            started.Replica.ApplyWorker.Post(ApplyJob.Inspect(started, static _ => { }));
    }

    /// <summary>Makes the node refuse new work. Returns false if it was already stopping.</summary>
    public bool BeginStopping()
    {
        _repairs.Cancel();
        return Interlocked.Exchange(ref _stopping, 1) == 0;
    }

    public void WakeAll()
    {
        WalWriter.Wake();
        _background.Wake();
        foreach (var calls in CallWorkers.All) calls.Wake();
        Watches.Wake();
        HandOffWaits.Wake();
        foreach (var worker in Workers.ApplyWorkers) worker.Wake();
        foreach (var loop in Workers.Loops) loop.Wake();
    }

    /// <summary>Call it only after the workers have stopped.</summary>
    public void DisposeStores()
    {
        foreach (var replica in View.Replicas) View.FindApplier(replica.Group)?.Store.Dispose();
        _receiver.DisposeStores();
        _logRepairs.DisposeStores();
        _storeCopies.DisposeStores();
    }

    private void AbandonRepairs(GroupId group)
    {
        _logRepairs.Abandon(group);
        _storeCopies.Abandon(group);
    }

    private void MapApplied(ClusterMap map)
    {
        FormatGate.Observe(_services.RecordStores, map);
        Registry.Publish(map);
        Health.MapApplied(map);
        Budgets.Divide(map, _services.RecordStores);
        _services.Transport.SetPeers(map.Nodes.Where(node => node.Id != _options.Id)
            .ToDictionary(node => node.Id, node => PeerAddressesOf(Relocation.Apply(_options.Relocations, node), map)));
        Factory.IdentifyCorrupt(map);
        Factory.CreateMissing(map.Groups);
        _background.Wake();
        _addressPublisher.Compare(map);
        HandOffWaits.Wake();
        foreach (var handOff in map.HandOffs)
            if (View.Find(handOff.SourceGroup) is { } source) _handOffLeaders.StartNextTask(source);
    }

    /// <summary>
    /// Returns the peer addresses to try for a node. At cluster versions where the map can change, the map's address
    /// comes first. The configured address lets initial members find each other after all of them have moved at once.
    /// </summary>
    private IReadOnlyList<string> PeerAddressesOf(NodeDescriptor node, ClusterMap map) =>
        _options.Founders.FirstOrDefault(founder => founder.Id == node.Id) is not { } configured ? [node.PeerAddress]
        : !map.Supports(ClusterFeature.ChangingMap) ? [configured.PeerAddress]
        : [node.PeerAddress, configured.PeerAddress];

    /// <summary>
    /// Unregisters a removed replica, and creates its replacement if the map already assigns a new replica of the same
    /// group to this node.
    /// </summary>
    private void ReplicaRemoved(GroupReplica replica)
    {
        Registry.Remove(replica.Group);
        if (replica.Group == GroupId.Meta) Membership.MetaReplicaRemoved();
        if (View.Map is { } map) Factory.CreateMissing(map.Groups);
    }
}
