using KvStore.Node.Calls;
using KvStore.Node.Checkpoints;
using KvStore.Node.Leases;
using KvStore.Node.Snapshots;
using KvStore.Node.Transport;
using KvStore.Node.Workers;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.State;
using KvStore.Storage.Engine;
using KvStore.Storage.FileSystem;
using KvStore.Storage.Wal;
using Microsoft.Extensions.Logging;

namespace KvStore.Node.Replicas;

/// <summary>
/// The replicas of one node and the workers that they share. Lookups are lock-free; the set grows when a cluster map
/// gives this node a replica that it does not have.
/// </summary>
internal sealed class ReplicaSet
{
    private readonly NodeOptions _options;
    private readonly NodeServices _services;
    private readonly Startup.DataDirectory _directory;
    private readonly Startup.PeerIdentities _peers;
    private readonly Wal _wal;
    private readonly ILogger _logger;
    private readonly SeededRandom _random;
    private readonly NodeFailure _failure;
    private readonly BackgroundWorker _background;
    private readonly MaintenanceQueue _maintenance;
    private readonly DiskRoom _room;
    private readonly ReplicaAddresses _addresses = new();
    private readonly AddressNotice _addressNotice;
    private readonly SnapshotReceiver _receiver;
    private readonly SnapshotSender _sender;
    private readonly ReplicaRemoval _removal;
    private readonly DamagedReplicas _damaged;
    private readonly Startup.FounderGreetings _greetings;
    private readonly ReplicaLoop[] _loops;
    private readonly DriverServices[] _driverServices;
    private readonly ApplyWorker[] _applyWorkers;
    private readonly ApplierServices[] _applierServices;
    private readonly Lock _lock = new();
    private readonly HashSet<GroupId> _creating = [];
    private NodeView _view = NodeView.Empty;
    /// <summary>The node joined, and has no replica of the meta group, which would bring it the map.</summary>
    private volatile bool _awaitsMeta;
    /// <summary>Its replica of the meta group goes for another one, not because the node has left.</summary>
    private volatile bool _renewsMeta;

    public ReplicaSet(NodeOptions options, NodeServices services, Startup.DataDirectory directory,
        Startup.PeerIdentities peers, Wal wal, NodeFailure failure, SeededRandom random, ILogger logger)
    {
        (_options, _services, _directory, _wal, _failure, _random, _logger) = (options, services, directory, wal,
            failure, random, logger);
        (_peers, peers.Map, peers.GivenUp) = (peers, () => View.Map, GivenUp);
        _background = new BackgroundWorker(services.Time, failure);
        _maintenance =
            new MaintenanceQueue(_background,
                () => View.Replicas.Select(replica => View.FindApplier(replica.Group)).OfType<ReplicaApplier>());
        _greetings = new Startup.FounderGreetings(options, services.Transport, _background, peers, TakePlace);
        _sender = new SnapshotSender(
            _background, services.Transport, services.Time, new CopyPace(options.CopyBytesPerSecondMax), random,
            logger);
        _room = new DiskRoom(services.FileSystem, options, () => WalWriter!);
        _background.AddTimer(_room.Look);
        _receiver = new SnapshotReceiver(
            _background, services.Transport, services.Time, _maintenance, BeginInstall, _room, logger)
        {
            Replaced = group => services.RecordStoresOf(group).Replaced(),
        };
        _removal = new ReplicaRemoval(
            directory, _background, _maintenance, _receiver, () => WalWriter!, group => View.FindApplier(group), Gone,
            logger);
        WalWriter = new WalWriter(wal, services.Time, failure, services.Measures, () => View, TryCheckpoint);
        _loops = [
            .. Enumerable.Range(0, options.ReplicaLoops).Select(
                i => new ReplicaLoop(i, services.Time, services.Transport, WalWriter, options.HeartbeatInterval,
                    failure))];
        LeaseTrust = new Reads.LeaseTrust(options.LeaseReads);
        Calls = new GroupCalls(options, () => View, services.Transport, services.Time, random.Next(), failure);
        _addressNotice = new AddressNotice(options, () => View.Map, Calls, services.Time, logger);
        Watches = new Watches.WatchHub(options, services.Time, () => View, failure);
        LeaseAdmissions = new LeaseAdmissions(Calls, () => View.Map);
        _damaged = new DamagedReplicas(directory, () => View, Calls, _removal);
        _background.AddTimer(_damaged.Look);
        var led = new LedGroups(() => View);
        var leaders = new LeaderLog(options, logger);
        _driverServices = [
            .. _loops.Select(
                _ => new DriverServices(options, WalWriter, _addresses, _sender, new EntryPayloadWriter(), random,
                    logger)
        {
            IndexToForget = wal.IndexToForget, Map = () => View.Map, Observer = services.Observer, Calls = Calls,
            LeaseTrust = LeaseTrust, Leaders = leaders, Removal = _removal, Led = led, WallClock = services.WallClock,
            FoundersVersion = () => _greetings.CommonVersion,
        })];
        _applyWorkers = [.. Enumerable.Range(0, options.ApplyWorkers).Select(i => new ApplyWorker(i, failure))];
        _applierServices = [
            .. _applyWorkers.Select(
                _ => new ApplierServices(options, _maintenance, _addresses, new OutgoingFrames(services.Transport),
                    logger)
        {
            Time = services.Time, Measures = services.Measures,
            MapApplied = MapApplied, Checkpointed = Checkpointed, Observer = services.Observer, LockWaits = LockWaits,
            StartLongApplyWorker = StartLongApplyWorker,
        })];
    }

    /// <summary>A node with a replica of the group, as the map has it; none when unknown.</summary>
    public NodeId SomeNodeOf(GroupId group) =>
        View.Map?.Find(group)?.Replicas is [var first, ..] ? first.Node : NodeId.None;

    public NodeId NodeOf(GroupId group, ReplicaId replica) => _addresses.NodeOf(group, replica);

    public WalWriter WalWriter { get; }
    public Reads.LeaseTrust LeaseTrust { get; }
    public GroupCalls Calls { get; }
    public Watches.WatchHub Watches { get; }
    public Locks.LockWaits LockWaits { get; } = new();
    public LeaseAdmissions LeaseAdmissions { get; }
    public NodeView View => Volatile.Read(ref _view);
    public bool HasLeft => !_renewsMeta && View.Find(GroupId.Meta) is null && _directory.Removed.HasAny(GroupId.Meta);
    public IReadOnlyList<ReplicaLoop> Loops => _loops;

    /// <summary>
    /// Starts every worker; replicas that were recovered begin to run, and a founder without a meta group makes its
    /// replica.
    /// </summary>
    public void Start()
    {
        WalWriter.StartOn(_services.Workers);
        _background.StartOn(_services.Workers);
        Calls.StartOn(_services.Workers);
        foreach (var worker in _applyWorkers) worker.StartOn(_services.Workers);
        foreach (var loop in _loops) loop.StartOn(_services.Workers);
        Watches.StartOn(_services.Workers);
        _awaitsMeta = !_directory.IsAsFounded && View.Find(GroupId.Meta) is null;
        if (View.Map is { } map) MapApplied(map);
        else Found();
    }

    /// <summary>Before there is a map the founders are all that is known; a node that joined knows nobody.</summary>
    private void Found()
    {
        var meta = FirstMap.MetaGroup(_options.Founders);
        foreach (var replica in meta.Replicas) _addresses.Learn(GroupId.Meta, replica.Id, replica.Node);
        _services.Transport.SetPeers(
            _options.Founders.Where(founder => founder.Id != _options.Id).ToDictionary(founder => founder.Id,
                IReadOnlyList<string> (founder) => [founder.PeerAddress]));
        // What has voted before goes on by itself: its map is in the log.
        if (View.Find(GroupId.Meta) is not null || _directory.Removed.HasAny(GroupId.Meta)) return;
        var others = _options.Founders.Select(founder => founder.Id).Where(id => id != _options.Id).ToList();
        _background.Post(() => _greetings.Begin(others, () => CreateMissing([meta])));
    }

    /// <summary>What the node waits for before it may have replicas; null: for nothing.</summary>
    public string? AwaitedPlace => _greetings.Awaited
        ?? (_directory.Identity.AwaitsPlace ? "the node has no place in the cluster yet" : null);

    /// <summary>The node was given the place of one that is lost: greater replica ids are its own.</summary>
    public void TakePlace(ReplicaId joinedAfter) => _background.Post(() =>
    {
        if (AwaitedPlace is null) return;
        _directory.TakePlace(joinedAfter);
        _greetings.End();
        _awaitsMeta = true;
    });

    /// <summary>With others that were lost these replicas could be a quorum, and serve a past of their own.</summary>
    private void GivenUp(ReplicaId lost) => _background.Post(() =>
    {
        if (lost <= _directory.Identity.JoinedAfter.GetValueOrDefault() || !View.Replicas.Any()) return;
        _failure.Report("peers", new NodeStartException(
            $"the cluster has gone on without the data in {_directory.Path}: start this node with an empty data "
            + $"directory, then kvctl node replace {_options.Id}"));
    });

    public void WakeAll()
    {
        WalWriter.Wake();
        _background.Wake();
        Calls.Wake();
        Watches.Wake();
        foreach (var worker in _applyWorkers) worker.Wake();
        foreach (var loop in _loops) loop.Wake();
    }

    /// <summary>A replica as the start found it. Called before <see cref="Start"/>.</summary>
    public void AddRecovered(Startup.RecoveredReplica recovered)
    {
        if (recovered.Damage is { } damage)
        {
            NodeLog.ReplicaStopped(_logger, recovered.Group, recovered.Id, damage);
            AddDamaged(recovered.Group, recovered.Id, damage);
            return;
        }
        var machine = new GroupStateMachine(recovered.Group, recovered.Store!, recovered.State!);
        Run(recovered.Group, new ReplicaId(recovered.State!.ReplicaId), recovered.Store!, machine,
            Startup.Recovery.Start(recovered, machine.Configuration));
        if (machine.Map is { } map)
        {
            _addresses.Learn(map);
            Publish(map);
        }
    }

    private void AddDamaged(GroupId group, ReplicaId id, string damage) => Publish(
        new GroupReplica(group, id, LoopOf(group), ApplyWorkerOf(group),
            new ReplicaView(RaftRole.Follower, Term.None, NodeId.None, Configuration.Empty), null)
        {
            StoppedReason = damage,
        }, null);

    private void Run(GroupId group, ReplicaId id, GroupStore store, GroupStateMachine machine, RaftStart start)
    {
        var now = _services.Time.Now;
        var isNew = start.HardState.Term == Term.None && start.SnapshotTerm == Term.None;
        var leadsFirst = isNew && start.Configuration.Voters is [var lowest, ..] && lowest == id;
        // Nodes start, and make their replicas, some tens of milliseconds apart; the others let the lowest replica come
        // first.
        if (isNew && !leadsFirst) start = start with { FirstTimeoutExtra = _options.ElectionTimeoutMax };
        var raft = new RaftNode(RaftOptionsOf(group, id), start, now);
        var replica =
            new GroupReplica(group, id, LoopOf(group), ApplyWorkerOf(group),
                new ReplicaView(raft.Role, raft.Term, NodeId.None, raft.Configuration), machine)
        {
            Commit = raft.Commit, Applied = machine.Applied, Last = raft.LastIndex, First = raft.FirstIndex,
            Durable = raft.LastIndex, HasStoredTerm = start.HardState.Term > Term.None,
            Statistics = new ReplicaStatistics(machine.Applied, machine.Hash, machine.Sessions, null),
        };
        var clock = new Time.GroupClock(machine.GroupTimeMicroseconds, now);
        clock.Observe(start.Entries, now);
        var applier = new ReplicaApplier(replica, store, machine, _applierServices[ApplyNumber(group)]);
        var driver = new ReplicaDriver(replica, applier, raft, clock, _driverServices[LoopNumber(group)])
        {
            LeadsFirst = leadsFirst,
        };
        _services.Observer?.Started(replica, start);
        Publish(replica, applier);
        if (group == GroupId.Meta) _renewsMeta = false;
        replica.Loop.Post(LoopInput.Add(driver));
    }

    private RaftOptions RaftOptionsOf(GroupId group, ReplicaId id) => new()
    {
        Group = group, Self = id, Seed = _random.Next(), HeartbeatInterval = _options.HeartbeatInterval,
        CommitWaitsForTick = true, ElectionTimeoutMin = _options.ElectionTimeoutMin,
        ElectionTimeoutMax = _options.ElectionTimeoutMax, ClockDriftMax = _options.ClockDriftMax,
    };

    private int LoopNumber(GroupId group) => (int)(group.Value % (ulong)_loops.Length);
    private int ApplyNumber(GroupId group) => (int)(group.Value % (ulong)_applyWorkers.Length);
    public ReplicaLoop LoopOf(GroupId group) => _loops[LoopNumber(group)];
    private ApplyWorker ApplyWorkerOf(GroupId group) => _applyWorkers[ApplyNumber(group)];

    private LongApplyWorker StartLongApplyWorker(GroupId group)
    {
        var worker = new LongApplyWorker(group, _failure);
        worker.StartOn(_services.Workers);
        return worker;
    }

    private void MapApplied(ClusterMap map)
    {
        _addresses.Learn(map);
        Publish(map);
        _services.Transport.SetPeers(map.Nodes.Where(node => node.Id != _options.Id)
            .ToDictionary(node => node.Id, node => PeerAddressesOf(node, map)));
        // Damaged along with the meta group's, so that the start had no map to tell who they are.
        foreach (var nameless in View.Replicas.Where(replica => replica.Id == ReplicaId.None))
            AddDamaged(nameless.Group, Startup.Recovery.FoundingReplica(map.Find(nameless.Group), _options.Id),
                nameless.StoppedReason!);
        CreateMissing(map.Groups);
        _background.Wake();
        _addressNotice.Compare(map);
    }

    /// <summary>The map decides once it can change. Nodes that moved all at once meet by their configuration.</summary>
    private IReadOnlyList<string> PeerAddressesOf(NodeDescriptor node, ClusterMap map) =>
        _options.Founders.FirstOrDefault(founder => founder.Id == node.Id) is not { } configured ? [node.PeerAddress]
        : map.ClusterVersion < ClusterVersions.ChangingMap ? [configured.PeerAddress]
        : [node.PeerAddress, configured.PeerAddress];

    /// <summary>Makes the replicas that this node is to have and has not, on the background worker.</summary>
    private void CreateMissing(IEnumerable<GroupDescriptor> groups)
    {
        foreach (var group in groups)
        {
            if (group.Wanted.Concat(group.Replicas).Where(IsToBeHere).MaxBy(replica => replica.Id) is not { } own)
                continue;
            if (View.Find(group.Id) is { } old && old.Id < own.Id && old.Id != ReplicaId.None
                && group.Replicas.Any(replica => replica.Id == own.Id))
                _removal.Begin(old);
            lock (_lock)
            {
                if (View.Find(group.Id) is not null || !_creating.Add(group.Id)) continue;
            }
            _background.Post(() => _room.WhenEmptyStoreFits(() => Create(group, own)));
        }
    }

    private bool IsToBeHere(ReplicaDescriptor replica) => replica.Node == _options.Id
        && replica.Id > _directory.Identity.JoinedAfter.GetValueOrDefault() && !_directory.Removed.Has(replica.Id);

    /// <summary>
    /// A node without a map learns of its replica of the meta group from that group's leader, which sends it what the
    /// others have.
    /// </summary>
    private void JoinMeta(ReplicaId called)
    {
        var own = new ReplicaDescriptor(called, _options.Id, ReplicaKind.Learner) { Joins = true };
        if (!IsToBeHere(own)) return;
        _awaitsMeta = false;
        CreateMissing([new GroupDescriptor(GroupId.Meta, [own])]);
    }

    /// <summary>Asked of every frame.</summary>
    private static ReplicaId? CalledByMetaLeader(Peer.PeerFrame frame)
    {
        ulong called = 0;
        for (var i = 0; i < frame.Messages.Count; i++)
            if (frame.Messages[i] is var each && each.GroupId == GroupId.Meta.Value
                && (MessageKind)each.Kind is MessageKind.AppendEntries or MessageKind.Heartbeat)
                called = Math.Max(called, each.To);
        return called == 0 ? null : new ReplicaId(called);
    }

    private void RenewMeta(ReplicaId called, NodeId leader)
    {
        if (View.Find(GroupId.Meta) is not { } held) return;
        if (called > held.Id) _renewsMeta = true;
        else if (held.StoppedReason is null) return;
        _background.Post(() => _damaged.MetaLeaderCalls(held, called, leader, _services.Time.Now));
    }

    /// <summary>
    /// An empty store with a checkpoint of the initial state comes first, so that a restart finds the replica; only
    /// then may it vote or store anything.
    /// </summary>
    private void Create(GroupDescriptor group, ReplicaDescriptor own)
    {
        var (id, directory) = (own.Id, _directory.Group(group.Id));
        // One that joins learns the members from the group's leader: the map's may be others by now.
        var configuration = own.Joins ? Configuration.Empty
            : new Configuration([.. Members(ReplicaKind.Voter)], learners: [.. Members(ReplicaKind.Learner)]);
        var state = new GroupState
        {
            GroupId = group.Id.Value, ReplicaId = id.Value,
            Configuration = ConfigurationRecords.ToRecord(configuration),
        };
        if (own.Joins) _directory.Name(group.Id, id);
        _services.FileSystem.CreateDirectory(directory);
        var store = GroupStore.Open(_services.FileSystem, directory, _services.RecordStoresOf(group.Id), _logger);
        var begun =
            store.BeginCheckpoint(Google.Protobuf.MessageExtensions.ToByteArray(state),
                failure => _background.Post(() => Created(failure)));
        Invariant.That(begun);

        IEnumerable<ReplicaId> Members(ReplicaKind kind) =>
            group.Replicas.Where(replica => replica.Kind == kind).Select(replica => replica.Id);

        void Created(Exception? failure)
        {
            if (failure is not null) throw new IOException($"{directory}: the first checkpoint failed", failure);
            NodeLog.ReplicaCreated(_logger, group.Id, id, directory);
            var start = new RaftStart
            {
                HardState = default, SnapshotIndex = LogIndex.None, SnapshotTerm = Term.None,
                Configuration = configuration, Applied = LogIndex.None, Entries = [], Log = _wal.LogOf(group.Id),
            };
            Run(group.Id, id, store, new GroupStateMachine(group.Id, store, state), start);
        }
    }

    /// <summary>Nothing is left of a removed replica. The map may want another one in its place.</summary>
    private void Gone(GroupReplica replica)
    {
        lock (_lock)
        {
            Volatile.Write(ref _view, View.Without(replica.Group));
            _creating.Remove(replica.Group);
        }
        // The map that was seen last may be older than the wish for the next one.
        if (replica.Group == GroupId.Meta) _awaitsMeta = true;
        if (View.Map is { } map) CreateMissing(map.Groups);
    }

    private void Publish(GroupReplica replica, ReplicaApplier? applier)
    {
        lock (_lock) Volatile.Write(ref _view, View.With(replica, applier));
    }

    private void Publish(ClusterMap map)
    {
        lock (_lock) Volatile.Write(ref _view, View.With(map));
    }

    private SnapshotInstall BeginInstall(ReplicaApplier applier)
    {
        var group = applier.Replica.Group;
        return GroupStore.BeginInstall(
            _services.FileSystem, _directory.Group(group), _services.RecordStoresOf(group), _logger);
    }

    /// <summary>From the WAL writer: this group pins the oldest segment.</summary>
    private bool TryCheckpoint(GroupId group)
    {
        if (View.Find(group) is { StoppedReason: not null } stopped)
        {
            NodeLog.LogOfStopped(_logger, group, stopped.Id);
            return false;
        }
        if (View.FindApplier(group) is { } applier) _maintenance.WantCheckpoint(applier);
        return true;
    }

    private void Checkpointed(ReplicaApplier applier, GroupStore store, LogIndex index, Exception? failure) =>
        _background.Post(() =>
    {
        if (failure is DiskFullException)
        {
            // Nothing was begun: the log is kept, and the next checkpoint may find room.
            NodeLog.CheckpointRefused(_logger, applier.Replica.Group, failure.Message);
            _maintenance.Refused(store);
            return;
        }
        if (failure is RecordDamagedException)
        {
            applier.Replica.ReportDamage(failure.Message);
            _maintenance.Finished(null);
            return;
        }
        if (failure is not null)
            throw new IOException($"{_directory.Group(applier.Replica.Group)}: a checkpoint failed", failure);
        applier.Replica.Loop.Post(LoopInput.Checkpointed(applier.Replica, index));
        _maintenance.Finished(store);
    });

    /// <summary>From the transport: takes each part of a frame to the worker that it is for.</summary>
    public void Received(NodeId from, Peer.PeerFrame frame)
    {
        if (_peers.IsOutdated(from)) return;
        _greetings.Received(from, frame);
        if (CalledByMetaLeader(frame) is { } called)
        {
            if (_awaitsMeta) JoinMeta(called);
            else RenewMeta(called, from);
        }
        if (frame.Messages.Count > 0)
        {
            if (_loops.Length == 1) _loops[0].PostFrame(from, frame);
            else
                foreach (var loop in frame.Messages.Select(message => LoopOf(new GroupId(message.GroupId))).Distinct())
                    loop.PostFrame(from, frame);
        }
        foreach (var hash in frame.Hashes)
            if (View.FindApplier(new GroupId(hash.GroupId)) is { } applier && applier.Replica.Id.Value == hash.To)
                applier.Replica.ApplyWorker.Post(ApplyJob.Compare(applier, hash));
        foreach (var chunk in frame.Chunks)
            if (View.FindApplier(new GroupId(chunk.GroupId)) is { } applier && applier.Replica.Id.Value == chunk.To
                && applier.Replica is { StoppedReason: null, HasStoredTerm: true })
                _background.Post(() => _receiver.Take(chunk, applier, from));
        if (frame.Calls.Count + frame.Replies.Count > 0) Calls.Received(from, frame);
        foreach (var acknowledgement in frame.Acknowledgements) _background.Post(() => _sender.Take(acknowledgement));
    }

    public void Unreachable(NodeId node)
    {
        foreach (var loop in _loops) loop.Post(LoopInput.Unreachable(node));
        Calls.Unreachable(node);
    }

    /// <summary>After the workers have ended.</summary>
    public void DisposeStores()
    {
        foreach (var replica in View.Replicas) View.FindApplier(replica.Group)?.Store.Dispose();
    }
}
