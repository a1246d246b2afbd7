using System.Collections.Concurrent;
using KvStore.Node.Backups;
using KvStore.Node.Calls;
using KvStore.Node.Consensus;
using KvStore.Node.HandOffs;
using KvStore.Node.Health;
using KvStore.Node.Indexes;
using KvStore.Node.Keyspaces;
using KvStore.Node.Leases;
using KvStore.Node.Locks;
using KvStore.Node.Measures;
using KvStore.Node.Membership;
using KvStore.Node.Memory;
using KvStore.Node.Reads;
using KvStore.Node.Replicas;
using KvStore.Node.Reports;
using KvStore.Node.Runtime;
using KvStore.Node.Scrubbing;
using KvStore.Node.SnapshotReads;
using KvStore.Node.Startup;
using KvStore.Node.Transactions;
using KvStore.Node.Users;
using KvStore.Node.Watches;
using KvStore.Node.Workers;
using KvStore.Node.Writes;
using KvStore.Raft;
using KvStore.Shared.Versions;
using KvStore.StateMachine;
using KvStore.StateMachine.Placement;
using KvStore.Storage.Engine;
using KvStore.Storage.Wal;
using Microsoft.Extensions.Logging;

namespace KvStore.Node;

/// <summary>
/// One node of a cluster. It owns the replicas, their loops, the WAL and the request paths. Thread-safe.
/// </summary>
public sealed class KvNode : IDisposable
{
    private readonly NodeOptions _options;
    private readonly NodeServices _services;
    private readonly DataDirectory _directory;
    private readonly Wal _wal;
    private readonly NodeFailure _failure;
    private readonly NodeRuntime _runtime;
    private readonly ReplicaRegistry _replicas;
    private readonly TrafficReadiness _traffic;
    private int _closed;

    private KvNode(NodeOptions options, NodeServices services, DataDirectory directory, Wal wal, NodeFailure failure,
        NodeRuntime runtime)
    {
        (_options, _services, _directory, _wal, _failure) = (options, services, directory, wal, failure);
        (_runtime, _replicas) = (runtime, runtime.Registry);
        Scans = new ScanPath(_replicas, Reads, runtime.Transactions, options.LeaderTimeout, services.Time);
        Leases = new LeaseReads(Reads, services.Time);
        Watches = new WatchPath(_replicas, runtime.Watches, Reads, () => runtime.IsStopping);
        Locks = new LockOperations(_replicas, runtime.Calls, runtime.LockWaits, Reads);
        Users = new UserTableCache(_replicas, Reads, services.Time);
        Backups = new BackupOperations(_replicas, Reads, Writes, HandOffs, Maps);
        Indexes = new IndexOperations(_replicas, Keyspaces, runtime.HandOffWaits, services.WallClock);
        IndexQueries = new IndexQueries(Indexes, ConsistentReads);
        IndexVerifier = new IndexVerifier(Indexes, ConsistentReads, Snapshots, Calls);
        LostKeys = new Repair.LostKeyOperations(Keyspaces, Calls);
        Standby = new StandbyOperations(_replicas, Calls, runtime.StandbyIndexes, Maps);
        _traffic = new TrafficReadiness(options.Id, _replicas, ReachesQuorumOf, services.Time);
        SpaceAlarms = new SpaceAlarms(_replicas);
        KeyspaceIdentities = new KeyspaceIdentities(_replicas, Maps, Calls, ReachesQuorumOf, services.Time);
        if (options.Scrub is { } scrub)
        {
            var items = new ScrubItems(services.FileSystem, options.DataDirectory, wal.Integrity, runtime.WalWriter,
                () => _replicas.View, Calls, services.Time);
            Scrubber = new Scrubber(scrub, options.DataDirectory, services, items, Admission, failure);
        }
        failure.Reported += _ => runtime.WakeAll();
    }

    /// <summary>
    /// Opens or creates the data directory and recovers the node's replicas. Nothing runs before <see cref="Start"/>.
    /// </summary>
    /// <exception cref="NodeStartException">The directory is in use or corrupt, or belongs to another node or cluster.
    /// The message is one line and includes the remedy.</exception>
    public static KvNode Open(NodeOptions options, NodeServices services)
    {
        ArgumentNullException.ThrowIfNull(options);
        ArgumentNullException.ThrowIfNull(services);
        var logger = services.Loggers.CreateLogger<KvNode>();
        var random = new SeededRandom(services.Seed);
        DataDirectory directory;
        try
        {
            directory = DataDirectory.Open(options, services.FileSystem, random);
        }
        catch (IOException unusable)
        {
            throw new NodeStartException(
                $"the data directory {options.DataDirectory} cannot be used: {unusable.Message}", unusable);
        }

        try
        {
            options = options.Of(directory.Identity.Node);
            options = options with
            {
                Own = options.Founders.FirstOrDefault(founder => founder.Id == options.Id),
                BootstrapToken = directory.Identity.FindBootstrapToken(options.Token, options.Founders),
            };
            return Open(options, services, directory, random, logger);
        }
        catch
        {
            directory.Dispose();
            throw;
        }
    }

    private static KvNode Open(NodeOptions options, NodeServices services, DataDirectory directory, SeededRandom random,
        ILogger logger)
    {
        Wal? wal = null;
        ConcurrentQueue<GroupStore> stores = [];
        try
        {
            var walOptions = new WalOptions
            {
                Directory = directory.Wal, SegmentBytes = options.WalSegmentBytes, TargetBytes = options.WalTargetBytes,
                ReserveBytes = options.DiskReserveBytes, Quiet = services.RecordStores.WhenLogIsQuiet,
                Synced = services.RecordStores.WhenLogIsWritten, Groups = directory.Groups(),
            };
            FormatGate.Restore(services.RecordStores, directory, walOptions.Groups);
            wal = Recovery.OpenWal(services, walOptions, directory.Identity, logger);
            var recovered = Recovery.Recover(directory, wal, services, options, stores.Enqueue, logger);
            options = BootstrapSettingsCheck.Check(options, directory, recovered, services.FileSystem, logger);
            var failure = new NodeFailure(logger);
            var runtime = new NodeRuntime(options, services, directory, wal, failure, random, logger);
            foreach (var replica in recovered) runtime.Factory.AddRecovered(replica);
            NodeLogMessages.Opened(logger, options.Id, options.DataDirectory,
                Convert.ToHexStringLower(directory.Identity.ClusterId.Span), recovered.Count);
            return new KvNode(options, services, directory, wal, failure, runtime);
        }
        catch (Exception cause)
        {
            // An open store restores its deleted files, which would disturb the next start in this process.
            foreach (var store in stores) store.Dispose();
            wal?.Dispose();
            if (cause is IOException) throw new NodeStartException(cause.Message, cause);
            throw;
        }
    }

    /// <summary>Starts the replicas and the background work.</summary>
    /// <exception cref="NodeStartException">The disk has failed.</exception>
    public void Start()
    {
        try
        {
            // This batch must follow the host's record of the run. Otherwise each failed start would advance the WAL,
            // until an outdated copy of the data directory has the batch number that the other nodes remember.
            _wal.RepeatLogEnds();
        }
        catch (IOException failure)
        {
            throw new NodeStartException(failure.Message, failure);
        }

        _runtime.Start();
        Scrubber?.StartOn(_services.Workers);
    }

    public NodeId Id => _options.Id;
    public ReadOnlyMemory<byte> ClusterId => Identity.ClusterId;

    /// <summary>The identity that this node sends to its peers in the Hello handshake.</summary>
    public NodeIdentity Identity => _directory.Identity;

    /// <summary>
    /// The known identities of other nodes, against which the transport checks their Hello handshakes.
    /// </summary>
    public PeerIdentities Peers => _runtime.Peers;

    /// <summary>The newest cluster map that this node knows, or null until the first start has finished.</summary>
    public ClusterMap? Map => _replicas.View.Map;

    /// <summary>
    /// Returns a node of the cluster map with its current addresses. This node's own addresses come from its
    /// configuration, and those of other nodes come from the map. At old cluster versions, the map cannot be updated
    /// and may be outdated, so the addresses of all initial members come from this node's configuration instead.
    /// </summary>
    public NodeDescriptor WithAddresses(NodeDescriptor node)
    {
        ArgumentNullException.ThrowIfNull(node);
        var configured = Map.Supports(ClusterFeature.ChangingMap)
            ? (node.Id == Id ? _options.Own : null)
            : _options.Founders.FirstOrDefault(founder => founder.Id == node.Id);
        return configured is { } known
            ? node with { ClientAddress = known.ClientAddress, PeerAddress = known.PeerAddress }
            : Relocation.Apply(_options.Relocations, node);
    }

    /// <summary>
    /// The reason why the node is not ready, or null if it is. A node is ready when it has the map, and every local
    /// replica knows a leader and has caught up since the node started.
    /// </summary>
    public string? NotReadyReason => NotReady?.Text;

    /// <inheritdoc cref="TrafficReadiness.Reason"/>
    internal string? NoTrafficReason(IReadOnlyCollection<GroupId> needed) =>
        Failure is not null || _runtime.IsStopping || Membership.NotReady is not null
            ? NotReadyReason : _traffic.Reason(needed);

    private ReadinessFailure? NotReady =>
        Failure is { } failure ? new(NodeErrorReason.Stopping, $"the node has stopped: {failure.Message}")
        : _runtime.IsStopping ? new(NodeErrorReason.Stopping, NodeError.Stopping.Message)
        : Membership.NotReady is { } notAMember ? notAMember
        : Readiness.Reason(_options.Id, _replicas.View) is not { } reason ? null
        : _replicas.View.Replicas.FirstOrDefault(replica => replica.LacksMemory) is { } stuck
            ? new(NodeErrorReason.MemoryFull, $"{reason}; this node is short of memory, so its replica of group "
                + $"{stuck.Group} cannot catch up; raise its memory limit")
        : _runtime.WalWriter.Disk != Disk.DiskLevel.Full ? new(NodeErrorReason.Other, reason)
        : new(NodeErrorReason.DiskFull,
            $"{reason}; this node's disk is nearly full, so it cannot store the entries that it has missed");

    /// <summary>Whether the node is joining, a member, or removed.</summary>
    public NodeMembership Membership => _runtime.Membership;

    /// <summary>The size of the complete log files that wait for compression.</summary>
    internal long CompressionPendingBytes => _runtime.Compression?.PendingBytes ?? 0;

    internal WritePath Writes => _runtime.Writes;

    internal ReadPath Reads => _runtime.Reads;

    internal ScanPath Scans { get; }

    internal WatchPath Watches { get; }

    internal LeaseReads Leases { get; }

    internal BackupOperations Backups { get; }

    internal SnapshotOperations Snapshots => _runtime.Snapshots;

    internal ConsistentReads ConsistentReads => _runtime.ConsistentReads;

    internal IndexOperations Indexes { get; }

    internal IndexQueries IndexQueries { get; }

    internal IndexVerifier IndexVerifier { get; }

    internal Repair.LostKeyOperations LostKeys { get; }
    internal StandbyOperations Standby { get; }

    internal KeyspaceOperations Keyspaces => _runtime.Keyspaces;

    internal ConfirmedMap.Reader Maps => Keyspaces.Maps;

    internal KeyspaceIdentities KeyspaceIdentities { get; }

    internal SpaceAlarms SpaceAlarms { get; }

    internal NodeHealth Health => _runtime.Health;

    internal Transport.RoundTrips RoundTrips => _runtime.RoundTrips;

    internal Transport.LinkTable Links => _runtime.Links;

    /// <summary>The operations on locks and elections.</summary>
    public LockOperations Locks { get; }

    /// <summary>
    /// The operations that lock keys outside a transaction, for key reservations and for consistent snapshots.
    /// </summary>
    public KeyLockOperations KeyLocks => _runtime.Transactions.KeyLocks;

    /// <summary>Splits, moves and merges of ranges.</summary>
    public HandOffOperations HandOffs => _runtime.HandOffs;

    /// <summary>The size and load of the cluster's ranges.</summary>
    public RangeReports RangeReports => _runtime.RangeReports;

    internal Balancing.Balancer Balancer => _runtime.Balancer;

    internal TransactionCounts TransactionCounts => _runtime.Transactions.Counts;

    internal LockOwners LockOwners => _runtime.Transactions.Owners;

    internal IEnumerable<GroupReplica> LedReplicas => _replicas.View.Replicas.Where(replica => replica.View.IsLeader);

    internal Transactions.Turns.HotKeyScheduler Turns => _runtime.Transactions.Turns;

    internal UserTableCache Users { get; }

    internal GroupExistenceCheck Groups => _runtime.Groups;

    internal NodeBudgets Budgets => _runtime.Budgets;

    internal MemoryPressure Memory => _runtime.Memory;

    internal MemoryPlan MemoryPlan => _options.Memory;

    /// <summary>Returns null if the host does not measure memory.</summary>
    internal MemoryReport? ReportMemory() => _runtime.MemoryMonitor?.Report();

    internal long UncachedIndexBytes => _services.RecordStores.Index?.UncachedBytes ?? 0;

    internal Admission.BackgroundAdmission Admission => _runtime.Admission;

    internal GroupCalls Calls => _runtime.Calls;

    internal Forwarding.Forwarder Forwarder => _runtime.Forwarder;

    internal OutdatedReplicas Outdated => _runtime.Outdated;

    internal (ulong Recovered, ulong Synced) WalBatches => (_wal.RecoveredBatch, _wal.SyncedBatch);

    internal bool HasSalvagedWal => _wal.Corruption is not null;

    internal NodeView View => _replicas.View;

    internal Scrubber? Scrubber { get; }

    /// <summary>
    /// The fatal error that has stopped the node, such as a failed disk or a broken invariant, or null. It is set once,
    /// and the host then exits with a non-zero code.
    /// </summary>
    public Exception? Failure => _failure.Exception;

    internal RequestFailures RequestFailures => _failure.Requests;

    /// <summary>Called once when <see cref="Failure"/> is set.</summary>
    public event Action<Exception>? Failed { add => _failure.Reported += value; remove => _failure.Reported -= value; }

    /// <summary>Returns the group's leader as far as this node knows, or none if the leader is unknown.</summary>
    public NodeId LeaderOf(GroupId group) => _replicas.View.Find(group)?.View.Leader ?? NodeId.None;

    internal Isolation Isolation => _runtime.Isolation;

    /// <inheritdoc cref="NodeView.NodeToAsk"/>
    public NodeId NodeToAsk(GroupId group, NodeId hint, int attempt) =>
        _replicas.View.NodeToAsk(group, Id, hint, attempt);

    /// <summary>Returns the newest known term of the group, or none if this node has no replica of the group.</summary>
    public Term TermOf(GroupId group) => _replicas.View.Find(group)?.View.Term ?? Term.None;

    /// <summary>Whether this node leads the group now.</summary>
    public bool Leads(GroupId group) => _replicas.View.Find(group)?.View.IsLeader ?? false;

    /// <summary>
    /// Whether this node has a running replica of the group, and therefore learns who the group's leader is.
    /// </summary>
    public bool RunsReplica(GroupId group) => _replicas.View.Find(group) is { StoppedReason: null };

    /// <inheritdoc cref="GroupReplica.HasCaughtUp"/>
    public bool HasCaughtUp(GroupId group) => _replicas.View.Find(group) is { HasCaughtUp: true };

    /// <summary>
    /// Whether callers should wait for the group's changes on this node. That requires a running replica that does not
    /// lag behind a leader on another node.
    /// </summary>
    public bool Follows(GroupId group) => _replicas.View.Find(group) is { StoppedReason: null } replica
        && (replica.View.IsLeader || replica.View.Leader == NodeId.None
            || replica.Lag.Check(replica, _options, _services.Time.Now) is null);

    /// <summary>Whether a quorum of the group's voters may be running, as far as this node can tell.</summary>
    internal bool ReachesQuorumOf(ClusterMap map, GroupDescriptor group) => group.Voters.Count() / 2 < group.Voters
        .Count(voter => !map.IsLost(voter) && (voter.Node != Id ? !RoundTrips.Unresponsive.Contains(voter.Node)
            : _replicas.View.Find(group.Id)?.StoppedReason is null));

    /// <summary>The groups whose replica on this node is a good choice for reads and watches.</summary>
    internal IEnumerable<GroupId> CurrentGroups(MonotonicTime now) => _replicas.View.Replicas
        .Where(replica => !_runtime.IsStopping && Health.Status.Ailment is Ailment.None or Ailment.SlowLinks
            && Readiness.IsCurrent(replica, now)).Select(replica => replica.Group);

    /// <summary>
    /// How long a request waits for its group to have a leader, which is twice the maximum election timeout. After
    /// that, the request is rejected without being proposed.
    /// </summary>
    public TimeSpan LeaderTimeout => _options.LeaderTimeout;

    /// <summary>
    /// Whether the node has detected clock drift beyond the configured bound, in its own clock or another node's. It
    /// then confirms every linearizable read with a quorum.
    /// </summary>
    internal bool HasSeenWrongClock => _runtime.LeaseTrust.HasSeenWrongClock;

    internal long BackupHistoryBytesMax => _options.BackupHistoryBytesMax;

    /// <summary>
    /// Starts to transfer the group's leadership to another node. Returns false if this node is not the leader, or if
    /// the target is not another voter of the group.
    /// </summary>
    public bool TransferLeadership(GroupId group, NodeId target)
    {
        if (_replicas.View.Find(group) is not { } replica || !replica.View.IsLeader || target == Id) return false;
        if (!replica.View.Configuration.Voters.Any(voter => _replicas.Addresses.NodeOf(group, voter) == target))
            return false;
        replica.Loop.Post(LoopInput.Transfer(replica, target));
        return true;
    }

    /// <summary>
    /// Makes this node take over a group that has permanently lost its quorum. Returns why it was refused, or null.
    /// </summary>
    /// <param name="group">The group.</param>
    /// <param name="recovery">The lost nodes and the time.</param>
    /// <param name="abandoned">The keyspaces whose data may be given up. If the group has no voter left, their ranges
    /// are recreated empty.</param>
    public Task<string?> TakeOverAsync(GroupId group, QuorumRecovery recovery,
        params IReadOnlyCollection<string> abandoned) =>
        new ForcedReconfigurationPath(Id, _replicas, Reads, Writes)
            .RequestAsync(group, recovery, abandoned, _services.Time.Now);

    /// <summary>
    /// Returns the revision below which the range's history is compacted, or null if this node does not have the range.
    /// </summary>
    public Storage.Engine.Revision? CompactRevisionOf(RangeId range) =>
        Map?.Find(range) is { } known
            ? _replicas.View.Find(known.Group)?.Machine?.Owned.Find(range)?.Store.CompactRevision : null;

    /// <summary>The group's key time in microseconds, or null if this node has no replica of the group.</summary>
    internal ulong? KeyTimeOf(GroupId group) => _replicas.View.Find(group)?.KeyTimeAt(_services.Time.Now);

    /// <inheritdoc cref="DataDirectory.IsGone"/>
    internal bool IsDirectoryGone => _directory.IsGone;

    public NodeStatus Status() =>
        new(Id, ClusterId, NotReady, [.. _replicas.View.Replicas.Select(StatusOf)], _wal.Bytes);

    /// <summary>Returns the status of this node's replica of the group, or null if it has none.</summary>
    public ReplicaStatus? StatusOf(GroupId group) => _replicas.View.Find(group) is { } found ? StatusOf(found) : null;

    private ReplicaStatus StatusOf(GroupReplica replica) =>
        ReplicaStatus.Of(replica, _services.Time.Now, _runtime.Transactions.TornIn(replica.Group));

    /// <summary>
    /// Shuts the node down gracefully. It transfers its leaderships, refuses new work, lets requests in flight finish
    /// within <paramref name="deadline"/>, and syncs the WAL.
    /// </summary>
    public async Task StopAsync(TimeSpan deadline)
    {
        if (_runtime.BeginStopping() && Failure is null)
        {
            Forwarder.RefuseNewCalls();
            _runtime.Watches.EndAll(NodeError.Stopping);
            var drain = new GracefulShutdown(_runtime.Workers.Loops.Count, _services.Time.Now + deadline);
            foreach (var loop in _runtime.Workers.Loops) loop.Post(LoopInput.BeginDrain(drain));
            await drain.Completion;
        }
        Close(ShutdownMode.Orderly);
    }

    /// <summary>
    /// Stops the node immediately, like a crash except that files are closed. Acknowledged writes are already durable.
    /// </summary>
    public void Dispose()
    {
        _runtime.BeginStopping();
        Close(ShutdownMode.Abrupt);
    }

    private enum ShutdownMode { Orderly, Abrupt }

    private void Close(ShutdownMode ending)
    {
        if (Interlocked.Exchange(ref _closed, 1) != 0) return;
        _services.Workers.Stop();
        try
        {
            if (ending == ShutdownMode.Orderly) _runtime.HandOffWaits.Close();
            if (ending == ShutdownMode.Orderly)
                foreach (var calls in _runtime.CallWorkers.All) calls.Close(NodeError.Stopping);
            if (ending == ShutdownMode.Orderly && Failure is null)
            {
                _runtime.WalWriter.Files.CheckAtShutdown();
                _wal.Finish();
            }
        }
        finally
        {
            _runtime.DisposeStores();
            _wal.Dispose();
            _directory.Dispose();
        }
    }
}
