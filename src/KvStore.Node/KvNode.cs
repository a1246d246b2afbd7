using KvStore.Node.Calls;
using KvStore.Node.Consensus;
using KvStore.Node.HandOffs;
using KvStore.Node.Leases;
using KvStore.Node.Locks;
using KvStore.Node.Measures;
using KvStore.Node.Membership;
using KvStore.Node.Reads;
using KvStore.Node.Reads.Snapshots;
using KvStore.Node.Replicas;
using KvStore.Node.Startup;
using KvStore.Node.Transactions;
using KvStore.Node.Users;
using KvStore.Node.Watches;
using KvStore.Node.Workers;
using KvStore.Node.Writes;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;
using KvStore.Storage.Wal;
using Microsoft.Extensions.Logging;

namespace KvStore.Node;

/// <summary>One node: its replicas, their loops, the WAL, and what requests need. Thread-safe.</summary>
public sealed class KvNode : IDisposable
{
    private readonly NodeOptions _options;
    private readonly NodeServices _services;
    private readonly DataDirectory _directory;
    private readonly Wal _wal;
    private readonly NodeFailure _failure;
    private readonly NodeRuntime _runtime;
    private readonly ReplicaRegistry _replicas;
    private readonly ReadPath _reads;
    private readonly ScanPath _scans;
    private readonly LeaseReads _leases;
    private readonly WatchPath _watches;
    private readonly WritePath _writes;
    private int _closed;

    private KvNode(NodeOptions options, NodeServices services, DataDirectory directory, Wal wal, NodeFailure failure,
        NodeRuntime runtime, PeerIdentities peers)
    {
        (_options, _services, _directory, _wal, _failure, Peers) = (options, services, directory, wal, failure, peers);
        (_runtime, _replicas) = (runtime, runtime.Registry);
        _reads = new ReadPath(_replicas, runtime.LeaseTrust, runtime.Transactions.Reads, runtime.HandOffWaits,
            options.LeaderPatience, services.Time);
        _scans = new ScanPath(_replicas, _reads, runtime.Transactions, options.LeaderPatience, services.Time);
        _leases = new LeaseReads(_reads, services.Time);
        _watches = new WatchPath(_replicas, runtime.Watches, _reads);
        _writes = runtime.Writes;
        Locks = new NodeLocks(_replicas, runtime.Calls, runtime.LockWaits, _reads);
        runtime.Calls.Checks = new RangeChecks(this, _reads);
        runtime.LeaseAdmissions.Groups = Groups = new KnownGroups(_replicas, _reads);
        Users = new KnownUsers(_replicas, _reads, services.Time);
        Scrubber = Scrubbing.Scrubber.Of(options, services, wal.Integrity, runtime, failure);
        failure.Reported += _ => runtime.WakeAll();
    }

    /// <summary>
    /// Opens or creates the data directory, recovers, and joins its groups. Nothing runs before <see cref="Start"/>.
    /// </summary>
    /// <exception cref="NodeStartException">The directory is in use, damaged, of another node or cluster: one line with
    /// the remedy.</exception>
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
            options = options with { Own = options.Founders.FirstOrDefault(founder => founder.Id == options.Id) };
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
        try
        {
            var walOptions = new WalOptions
            {
                Directory = directory.Wal, SegmentBytes = options.WalSegmentBytes, TargetBytes = options.WalTargetBytes,
                ReserveBytes = options.DiskReserveBytes, Quiet = services.RecordStores.WhenLogIsQuiet,
            };
            wal = Wal.Open(services.FileSystem, walOptions, directory.Identity.WalId, logger);
            var recovered = Recovery.Recover(directory, wal, services, options, logger);
            options = FirstStart.Check(options, directory, recovered, services.FileSystem, logger);
            var peers = new PeerIdentities(services.FileSystem, options.DataDirectory, directory.Identity, logger);
            var failure = new NodeFailure(logger);
            var runtime = new NodeRuntime(options, services, directory, peers, wal, failure, random, logger);
            foreach (var replica in recovered) runtime.Factory.AddRecovered(replica);
            NodeLog.Opened(logger, options.Id, options.DataDirectory,
                Convert.ToHexStringLower(directory.Identity.ClusterId.Span), recovered.Count);
            return new KvNode(options, services, directory, wal, failure, runtime, peers);
        }
        catch (IOException damage)
        {
            wal?.Dispose();
            throw new NodeStartException(damage.Message, damage);
        }
        catch
        {
            wal?.Dispose();
            throw;
        }
    }

    public void Start()
    {
        _runtime.Start();
        Scrubber?.StartOn(_services.Workers);
    }

    public NodeId Id => _options.Id;
    public ReadOnlyMemory<byte> ClusterId => Identity.ClusterId;

    /// <summary>What this node tells others of itself in a Hello.</summary>
    public NodeIdentity Identity => _directory.Identity;

    /// <summary>Whom the transport asks about the Hello of another node.</summary>
    public PeerIdentities Peers { get; }

    /// <summary>The newest cluster map that this node knows; null before the first start has finished.</summary>
    public ClusterMap? Map => _replicas.View.Map;

    /// <summary>
    /// A node of the map with its addresses: this node's own as its configuration has them. Others tell the map
    /// themselves; before it can change, this node's configuration may be newer.
    /// </summary>
    public NodeDescriptor WithAddresses(NodeDescriptor node)
    {
        ArgumentNullException.ThrowIfNull(node);
        var configured = Map is { ClusterVersion: >= ClusterVersions.ChangingMap }
            ? (node.Id == Id ? _options.Own : null)
            : _options.Founders.FirstOrDefault(founder => founder.Id == node.Id);
        return configured is { } known
            ? node with { ClientAddress = known.ClientAddress, PeerAddress = known.PeerAddress }
            : Relocation.Apply(_options.Relocations, node);
    }

    /// <summary>
    /// Null when the node serves: it has the map, and every local replica knows a leader and has caught up since the
    /// start; else why not.
    /// </summary>
    public string? NotReadyReason => NotReady?.Text;

    private NotReady? NotReady =>
        Failure is { } failure ? new(NodeErrorReason.Stopping, $"the node has stopped: {failure.Message}")
        : _runtime.IsStopping ? new(NodeErrorReason.Stopping, NodeError.Stopping.Message)
        : Membership.NotReady is { } notAMember ? notAMember
        : Readiness.Reason(_options.Id, _replicas.View) is not { } reason ? null
        : _runtime.WalWriter.Disk != Disk.DiskLevel.Full ? new(NodeErrorReason.Other, reason)
        : new(NodeErrorReason.DiskFull,
            $"{reason}; this node's disk is nearly full, so it cannot store the entries that it has missed");

    /// <summary>Whether the node is joining, a member, or removed.</summary>
    public NodeMembership Membership => _runtime.Membership;

    /// <summary>Locks and elections.</summary>
    public NodeLocks Locks { get; }

    /// <summary>Reservations of keys, and the locks of snapshots.</summary>
    public NodeKeyLocks KeyLocks => _runtime.Transactions.KeyLocks;

    /// <summary>Splits, moves and merges of ranges.</summary>
    public NodeHandOffs HandOffs => _runtime.HandOffs;

    /// <summary>The size and load of the cluster's ranges.</summary>
    public RangeReports RangeReports => _runtime.RangeReports;

    internal Balancing.Balancer Balancer => _runtime.Balancer;

    internal TransactionCounts TransactionCounts => _runtime.Transactions.Counts;

    internal KnownUsers Users { get; }

    internal KnownGroups Groups { get; }

    internal NodeBudgets Budgets => _runtime.Budgets;

    internal Admission.BackgroundAdmission Admission => _runtime.Admission;

    internal GroupCalls Calls => _runtime.Calls;

    internal OutdatedReplicas Outdated => _runtime.Outdated;

    internal (ulong Recovered, ulong Synced) WalBatches => (_wal.RecoveredBatch, _wal.SyncedBatch);

    internal Scrubbing.Scrubber? Scrubber { get; }

    /// <summary>
    /// Set once, when the node has stopped by itself (failed disk, broken invariant): the host exits non-zero.
    /// </summary>
    public Exception? Failure => _failure.Exception;

    /// <summary>Called once when <see cref="Failure"/> is set.</summary>
    public event Action<Exception>? Failed { add => _failure.Reported += value; remove => _failure.Reported -= value; }

    /// <summary>The node that leads a group as far as this node knows; none when unknown.</summary>
    public NodeId LeaderOf(GroupId group) => _replicas.View.Find(group)?.View.Leader ?? NodeId.None;

    /// <inheritdoc cref="NodeView.NodeToAsk"/>
    public NodeId NodeToAsk(GroupId group, NodeId hint, int attempt) =>
        _replicas.View.NodeToAsk(group, Id, hint, attempt);

    /// <summary>The newest term of a group that this node knows; none when it has no replica of it.</summary>
    public Term TermOf(GroupId group) => _replicas.View.Find(group)?.View.Term ?? Term.None;

    /// <summary>Whether this node leads the group now.</summary>
    public bool Leads(GroupId group) => _replicas.View.Find(group)?.View.IsLeader ?? false;

    /// <summary>
    /// Whether this node has a replica of the group that runs, and so hears of its leader when there is one.
    /// </summary>
    public bool Hears(GroupId group) => _replicas.View.Find(group) is { StoppedReason: null };

    /// <summary>
    /// How long a request waits for its group to have a leader: two elections. Then it is refused, and nothing was
    /// proposed.
    /// </summary>
    public TimeSpan LeaderPatience => _options.LeaderPatience;

    /// <summary>
    /// Takes a batch; its callbacks tell the outcome, possibly before this returns. Refused at once when this node does
    /// not lead the range's group (NotLeader with a hint), the epoch is stale, or queues are full.
    /// </summary>
    public void Propose(WriteBatch batch)
    {
        ArgumentNullException.ThrowIfNull(batch);
        _writes.Propose(batch);
    }

    /// <summary>What the group knows of a lease, linearizably; null: nothing. Only at the group's leader.</summary>
    /// <exception cref="NodeException">Why it cannot be answered here and now.</exception>
    public Task<LeaseView?> FindLeaseAsync(GroupId group, LeaseId lease, int keysMax,
        CancellationToken cancellationToken)
    {
        ThrowIfFailed();
        return _leases.FindAsync(group, lease, keysMax, cancellationToken);
    }

    /// <summary>
    /// Live leases of the group with greater ids, in order, linearizably. Only at the group's leader.
    /// </summary>
    /// <exception cref="NodeException">Why it cannot be answered here and now.</exception>
    public Task<IReadOnlyList<LeaseId>> ListLeasesAsync(GroupId group, LeaseId after, int limit, uint? granter,
        CancellationToken cancellationToken, KeyspaceId keyspace = default)
    {
        ThrowIfFailed();
        return _leases.ListAsync(group, after, limit, granter, cancellationToken, keyspace);
    }

    /// <summary>Opens a client session in a group; the callback gets the session's index, or an error.</summary>
    public void OpenSession(GroupId group, MonotonicTime deadline, Action<LogIndex, NodeError?> completed,
        uint user = 0)
    {
        ArgumentNullException.ThrowIfNull(completed);
        _writes.OpenSession(group, deadline, completed, user);
    }

    /// <summary>
    /// Proposes a command that no range owns to the group, wherever it is led. The callback is called once, with the
    /// entry's index and the result or with an error, on a worker of the node: it must be quick and must not throw.
    /// </summary>
    public void Propose(GroupId group, GroupCommand command, MonotonicTime deadline, CallRetry retry,
        Action<LogIndex, CommandResult, NodeError?> completed)
    {
        ArgumentNullException.ThrowIfNull(command);
        ArgumentNullException.ThrowIfNull(completed);
        if (_failure.Exception is not null)
            completed(LogIndex.None, default, _failure.AsError() with { OutcomeUnknown = false });
        else if (_runtime.IsStopping) completed(LogIndex.None, default, NodeError.Stopping);
        else _runtime.Calls.Call(group, command, deadline, retry, completed);
    }

    /// <summary>
    /// Proposes a change of the cluster map, if this node leads the meta group: nobody else knows whether all nodes can
    /// apply it. The callback is called as <see cref="Propose(GroupId, GroupCommand, MonotonicTime, CallRetry,
    /// Action{LogIndex, CommandResult, NodeError})"/> does it.
    /// </summary>
    public void ChangeMap(ChangeClusterMap change, MonotonicTime deadline, Action<CommandResult, NodeError?> completed)
    {
        ArgumentNullException.ThrowIfNull(completed);
        if (_writes.ValidateLeader(GroupId.Meta, out var replica) is { } error)
        {
            completed(default, error);
            return;
        }
        var proposal =
            new GroupProposal(new GroupCommand { ChangeClusterMap = change }, deadline,
                (_, result, failure) => completed(result, failure));
        replica!.Loop.Post(LoopInput.Propose(replica, proposal));
    }

    /// <exception cref="NodeException">Why it cannot be answered here and now.</exception>
    public ValueTask<GetAnswer> GetAsync(GetQuery query, CancellationToken cancellationToken)
    {
        ThrowIfFailed();
        return _reads.GetAsync(query, cancellationToken);
    }

    /// <summary>
    /// Many reads of one range at once, for which the right to read is found out once. <paramref name="read"/> is
    /// called as soon as a read of that consistency may be served from this node's applied state, and again if it took
    /// so long that what it read may be old: then its first answer is thrown away.
    /// </summary>
    /// <exception cref="NodeException">Why it cannot be answered here and now. What the engine throws in
    /// <paramref name="read"/> becomes one.</exception>
    public ValueTask<TAnswer> ReadAsync<TQuery, TAnswer>(RangeRoute route, AwaitedKeys keys,
        ReadConsistency consistency, TimeSpan maxStaleness, TQuery query,
        Func<OwnedRange, TQuery, ValueTask<TAnswer>> read, CancellationToken cancellationToken)
    {
        ThrowIfFailed();
        return _reads.ReadRangeAsync(route, consistency, maxStaleness, query, read, keys, cancellationToken);
    }

    /// <summary>The same for a read that may touch any key, and so waits for all write locks of the range.</summary>
    public ValueTask<TAnswer> ReadAsync<TQuery, TAnswer>(RangeRoute route, ReadConsistency consistency,
        TimeSpan maxStaleness, TQuery query, Func<OwnedRange, TQuery, ValueTask<TAnswer>> read,
        CancellationToken cancellationToken) =>
        ReadAsync(route, _reads.WholeRange, consistency, maxStaleness, query, read, cancellationToken);

    /// <summary>What this node has applied of a group, as old as it may be.</summary>
    /// <exception cref="NodeException">There is nothing here now.</exception>
    internal OwnedRanges Applied(GroupId group)
    {
        ThrowIfFailed();
        return _reads.Applied(group);
    }

    /// <exception cref="NodeException">Why it cannot be answered here and now.</exception>
    public ValueTask<ScanAnswer> ScanAsync(ScanQuery query, CancellationToken cancellationToken)
    {
        ThrowIfFailed();
        return _scans.ScanAsync(query, cancellationToken);
    }

    /// <summary>
    /// A range as it is now, or was at a revision, from a replica of this node. The caller disposes it as soon as it
    /// can: until then the node keeps in memory what is written over.
    /// </summary>
    /// <exception cref="NodeException">Why it cannot be read here and now.</exception>
    public ValueTask<PinnedRange> PinRangeAsync(RangeRoute route, Storage.Engine.Revision? at,
        CancellationToken cancellationToken)
    {
        ThrowIfFailed();
        return _reads.PinRangeAsync(route, at, cancellationToken);
    }

    /// <summary>
    /// Begins a watch of one range, from a replica of this node. What it tells goes to <paramref name="sink"/> until it
    /// has ended or was cancelled.
    /// </summary>
    /// <exception cref="NodeException">Why it cannot begin here: bad input, Compacted (with the revision),
    /// FutureRevision, EpochNotMatch, NotLeader (no replica here), Unavailable, ResourceExhausted.</exception>
    public ValueTask<Watch> WatchAsync(WatchQuery query, IWatchSink sink, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(query);
        ThrowIfFailedOrStopping();
        return _watches.OpenAsync(query, sink, cancellationToken);
    }

    /// <summary>
    /// Asks for a bookmark of a watch that covers all that was acknowledged anywhere before the call.
    /// </summary>
    /// <exception cref="NodeException">How far that is cannot be found out here now.</exception>
    public ValueTask RequestProgressAsync(Watch watch, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(watch);
        ThrowIfFailedOrStopping();
        return _watches.RequestProgressAsync(watch, cancellationToken);
    }

    /// <summary>
    /// It has found that its clock or another node's runs outside the bound, and asks a quorum for every read.
    /// </summary>
    internal bool HasSeenWrongClock => _options.LeaseReads && !_runtime.LeaseTrust.Holds;

    internal long BackupHistoryBytesMax => _options.BackupHistoryBytesMax;

    /// <summary>Watches that are open on this node.</summary>
    public long Watches => _runtime.Watches.Count;

    private void ThrowIfFailedOrStopping()
    {
        ThrowIfFailed();
        if (_runtime.IsStopping) throw new NodeException(NodeError.Stopping);
    }

    private void ThrowIfFailed()
    {
        if (_failure.Exception is not null) throw new NodeException(_failure.AsError() with { OutcomeUnknown = false });
    }

    /// <summary>
    /// Asks the group's leader, if it is this node, to hand leadership to another node. False: not leader here or no
    /// such replica.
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
    public Task<string?> TakeOverAsync(GroupId group, RecoveryMark recovery) =>
        TakeOver.RequestAsync(this, _replicas, _reads, group, recovery, _services.Time.Now);

    /// <summary>Below this revision a range's history is gone; null when this node does not hold the range.</summary>
    public Storage.Engine.Revision? CompactRevisionOf(RangeId range) =>
        Map?.Find(range) is { } known
            ? _replicas.View.Find(known.Group)?.Machine?.Owned.Find(range)?.Store.CompactRevision : null;

    /// <summary>The group's current time in microseconds, or null if this node has no replica of the group.</summary>
    internal ulong? GroupTimeOf(GroupId group) => _replicas.View.Find(group)?.GroupTimeAt(_services.Time.Now);

    public NodeStatus Status() =>
        new(Id, ClusterId, NotReady, [.. _replicas.View.Replicas.Select(StatusOf)], _wal.Bytes);

    private ReplicaStatus StatusOf(GroupReplica replica) =>
        ReplicaStatus.Of(replica, _services.Time.Now, _runtime.Transactions.Torn.Of(replica.Group));

    /// <summary>
    /// Graceful end: transfers leadership away, refuses new work, lets what is in flight finish up to
    /// <paramref name="deadline"/>, syncs. Complete when the returned task is.
    /// </summary>
    public async Task StopAsync(TimeSpan deadline)
    {
        if (_runtime.BeginStopping() && Failure is null)
        {
            _runtime.Watches.EndAll(NodeError.Stopping);
            var drain = new Drain(_runtime.Workers.Loops.Count, _services.Time.Now + deadline);
            foreach (var loop in _runtime.Workers.Loops) loop.Post(LoopInput.BeginDrain(drain));
            await drain.Completion;
        }
        Close(Ending.Orderly);
    }

    /// <summary>Ends at once, as a crash would but for open files: what was acknowledged is durable already.</summary>
    public void Dispose()
    {
        _runtime.BeginStopping();
        Close(Ending.Abrupt);
    }

    private enum Ending { Orderly, Abrupt }

    private void Close(Ending ending)
    {
        if (Interlocked.Exchange(ref _closed, 1) != 0) return;
        _services.Workers.Stop();
        try
        {
            if (ending == Ending.Orderly) _runtime.HandOffWaits.Close();
            if (ending == Ending.Orderly) _runtime.Calls.Close(NodeError.Stopping);
            if (ending == Ending.Orderly && Failure is null) _wal.Seal();
        }
        finally
        {
            _runtime.DisposeStores();
            _wal.Dispose();
            _directory.Dispose();
        }
    }
}
