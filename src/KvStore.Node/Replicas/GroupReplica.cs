using KvStore.Node.Apply;
using KvStore.Node.Consensus;
using KvStore.Node.Measures;
using KvStore.Node.Memory;
using KvStore.Node.Workers;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.Storage.Engine;

namespace KvStore.Node.Replicas;

/// <summary>
/// The thread-safe view of one replica on this node: its loop, its apply worker, and the state that they have
/// published. <see cref="ReplicaDriver"/> owns the consensus state, and <see cref="ReplicaApplier"/> owns the applied
/// state.
/// </summary>
internal sealed class GroupReplica(GroupId group, ReplicaId id, ReplicaLoop loop, ApplyWorker applyWorker,
    ReplicaView view, GroupStateMachine? machine)
{
    /// <summary>The <see cref="StoppedReason"/> of a replica that has left its group and awaits its deletion.</summary>
    public const string RemovedReason = "it was removed from the group";

    private long _leaseUntil;
    private ulong _commit;
    private ulong _last;
    private ulong _lastTerm;
    private ulong _first;
    private ulong _applied;
    private ulong _durable;
    private long _freshSince = long.MinValue;
    private long _queuedBytes;
    private ulong _lackedMemoryAt = ulong.MaxValue;
    private long _groupTimeOffset;
    private long _timesLed;
    private IReadOnlyList<FollowerStatus> _followers = [];
    private ReplicaView _view = view;
    private GroupStateMachine? _machine = machine;
    private ReplicaStatistics _statistics = ReplicaStatistics.None;
    private string? _stoppedReason;
    private ulong _fullNode;
    private volatile MemoryLevel _groupMemoryLevel;
    private volatile LogRepairStage _logRepair;
    private string? _receiving;
    private IWakeup? _watching;

    public GroupId Group { get; } = group;
    public ReplicaId Id { get; } = id;
    public ReplicaLoop Loop { get; } = loop;
    public ApplyWorker ApplyWorker { get; } = applyWorker;
    public RecoveryPointTracker RecoveryPoint { get; } = new();
    public RangeLoadTracker Load { get; } = new();
    public ReplicaUtilization Utilization { get; } = new();
    public DeletionAdmission Deletions { get; } = new();
    public ReplicaLag Lag { get; } = new();
    public CorruptionReports CorruptionReports { get; } = new();

    public ReplicaView View { get => Volatile.Read(ref _view); set => Volatile.Write(ref _view, value); }

    /// <summary>
    /// The state machine, or null while a snapshot is being installed or if the store is corrupt. Only its published
    /// members may be read outside the apply worker.
    /// </summary>
    public GroupStateMachine? Machine { get => Volatile.Read(ref _machine); set =>
        Volatile.Write(ref _machine, value); }

    public ReplicaStatistics Statistics { get => Volatile.Read(ref _statistics); set =>
        Volatile.Write(ref _statistics, value); }

    /// <summary>How often the replica has become the group's leader.</summary>
    public long TimesLed { get => Volatile.Read(ref _timesLed); set => Volatile.Write(ref _timesLed, value); }

    /// <summary>
    /// The status of the group's other members, as of the last time that this replica was the leader.
    /// </summary>
    public IReadOnlyList<FollowerStatus> Followers { get => Volatile.Read(ref _followers); set =>
        Volatile.Write(ref _followers, value); }

    /// <summary>The reason why this replica has stopped, or null while it is running.</summary>
    public string? StoppedReason { get => Volatile.Read(ref _stoppedReason); set =>
        Volatile.Write(ref _stoppedReason, value); }

    /// <summary>The stage of a stopped replica's repair. A new instance represents the repaired replica.</summary>
    public LogRepairStage LogRepair { get => _logRepair; set => _logRepair = value; }

    /// <summary>
    /// Whether a stopped replica is installing a copied store, so that nothing else may change its log. Only the WAL
    /// writer makes it true.
    /// </summary>
    public bool ReplacesStore { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>
    /// Describes a corrupt record that a reader has found, or is null. The replica still votes and applies entries, but
    /// gives up its leadership (<see cref="Membership.MembershipTasks"/>) until it is repaired
    /// (<see cref="Repair.ReplicaRepair"/>) or rebuilt (<see cref="Membership.CorruptReplicaReplacer"/>).
    /// </summary>
    public string? Corruption => CorruptionReports.Problem;

    /// <summary>The node whose disk makes the group's leader refuse writes, as last reported; or none.</summary>
    public NodeId FullNode
    {
        get => new(Volatile.Read(ref _fullNode));
        set => Volatile.Write(ref _fullNode, value.Value);
    }

    /// <summary>
    /// The most severe memory level among the group's voters, as last reported. The leader uses it to decide which
    /// writes to admit.
    /// </summary>
    public MemoryLevel GroupMemoryLevel { get => _groupMemoryLevel; set => _groupMemoryLevel = value; }

    /// <summary>
    /// On a leader, the number of keys that every voter has memory to delete at once (see
    /// <see cref="DeletionAdmission"/>).
    /// </summary>
    public int DeletableKeys { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>The size of the batches that wait to be proposed.</summary>
    public long QueuedBytes => Volatile.Read(ref _queuedBytes);

    /// <summary>A description of the progress of an incoming Raft snapshot, or null if there is none.</summary>
    public string? Receiving { get => Volatile.Read(ref _receiving); set => Volatile.Write(ref _receiving, value); }

    /// <summary>Whether the replica has applied nothing since <see cref="ReportLackOfMemory"/>.</summary>
    public bool LacksMemory => Volatile.Read(ref _lackedMemoryAt) == Applied.Value;

    /// <summary>Records that the replica has refused entries or a snapshot that it needs to catch up.</summary>
    public void ReportLackOfMemory() => Volatile.Write(ref _lackedMemoryAt, Applied.Value);

    /// <summary>
    /// On a leader, the throttle for writes to a range that is being copied to another group, or null if writes are not
    /// throttled.
    /// </summary>
    public WriteThrottle? Throttle { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>The worker to wake after entries were applied, or null if the replica has no watches.</summary>
    public IWakeup? Watching { get => Volatile.Read(ref _watching); set => Volatile.Write(ref _watching, value); }

    /// <summary>
    /// The expiry of the leader lease, or zero if there is no lease. It is updated before any message that transfers
    /// leadership is sent.
    /// </summary>
    public MonotonicTime LeaseUntil { get => new(Volatile.Read(ref _leaseUntil)); set =>
        Volatile.Write(ref _leaseUntil, value.Nanoseconds); }

    /// <summary>
    /// The commit index. It is published before any other node or caller learns of it, so it includes every write whose
    /// outcome a client has seen.
    /// </summary>
    public LogIndex Commit { get => new(Volatile.Read(ref _commit)); set => Volatile.Write(ref _commit, value.Value); }

    public LogIndex Last { get => new(Volatile.Read(ref _last)); set => Volatile.Write(ref _last, value.Value); }

    /// <summary>The term of the entry at <see cref="Last"/>.</summary>
    public Term LastTerm { get => new(Volatile.Read(ref _lastTerm)); set =>
        Volatile.Write(ref _lastTerm, value.Value); }

    public LogIndex First { get => new(Volatile.Read(ref _first)); set => Volatile.Write(ref _first, value.Value); }

    /// <summary>A lower bound for the applied index of the state that readers see.</summary>
    public LogIndex Applied { get => new(Volatile.Read(ref _applied)); set =>
        Volatile.Write(ref _applied, value.Value); }

    /// <summary>The last index that is durable in this node's WAL. A checkpoint never includes later entries.</summary>
    public LogIndex Durable { get => new(Volatile.Read(ref _durable)); set =>
        Volatile.Write(ref _durable, value.Value); }

    /// <summary>
    /// The applied state includes everything that the group had committed at this time, measured with this node's
    /// clock. The value only increases.
    /// </summary>
    public MonotonicTime FreshSince => new(Volatile.Read(ref _freshSince));

    /// <summary>Whether the replica has been up to date with its group at least once since the node started.</summary>
    public bool HasCaughtUp => FreshSince.Nanoseconds != long.MinValue;

    /// <summary>
    /// Whether the replica, after catching up, has been out of date for longer than <see cref="Readiness.BehindMax"/>.
    /// </summary>
    public bool IsBehind { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>Whether the replica had no term and no log when it started.</summary>
    public bool StartedEmpty { get; init; }

    /// <summary>
    /// Whether the replica has persisted a term. Until then it accepts no Raft snapshot, because after a restart, a
    /// replica that has data but no term would be treated as having lost its votes.
    /// </summary>
    public bool HasStoredTerm { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>The group time minus this node's time, in microseconds, as last published by the loop.</summary>
    public long GroupTimeOffset { get => Volatile.Read(ref _groupTimeOffset); set =>
        Volatile.Write(ref _groupTimeOffset, value); }

    /// <summary>The group time, in microseconds, that corresponds to a time of this node's clock.</summary>
    public ulong GroupTimeAt(MonotonicTime now) => (ulong)Math.Max(0, GroupTimeOffset + now.Nanoseconds / 1000);

    /// <summary>Like <see cref="GroupTimeAt"/>, but on the clock of key deadlines, which includes downtime.</summary>
    public ulong KeyTimeAt(MonotonicTime now) => Machine?.KeyClock.At(GroupTimeAt(now)) ?? GroupTimeAt(now);

    /// <summary>Whether the replica leads, and has yet to count the group's downtime. Only its loop uses it.</summary>
    public bool AwaitsExpiry { get; set; }

    public void RaiseFreshSince(MonotonicTime time)
    {
        var seen = Volatile.Read(ref _freshSince);
        while (seen < time.Nanoseconds)
        {
            var found = Interlocked.CompareExchange(ref _freshSince, time.Nanoseconds, seen);
            if (found == seen) return;
            seen = found;
        }
    }

    /// <summary>
    /// Reserves queue space for a batch. Returns false and reserves nothing if the batch would exceed the limit. An
    /// etcd keyspace accepts batches that may be larger than the limit itself, so such a batch is admitted whenever the
    /// queue is not full.
    /// </summary>
    public bool TryQueue(WriteBatch batch, long bytesMax)
    {
        var bytes = batch.Commands.Bytes.Length;
        var queued = Interlocked.Add(ref _queuedBytes, bytes);
        if (queued <= bytesMax || (bytes > CommandLimits.BatchBytesMax && queued - bytes < bytesMax)) return true;
        Unqueue(batch);
        return false;
    }

    /// <summary>Releases everything that is reserved for a batch that will not be part of an entry.</summary>
    public void Unqueue(WriteBatch batch)
    {
        ReleaseQueueSpace(batch);
        batch.ReleaseDeletion();
    }

    public void ReleaseQueueSpace(WriteBatch batch) => Interlocked.Add(ref _queuedBytes, -batch.Commands.Bytes.Length);

    /// <summary>
    /// Reports a corrupt record, and stops the replica if its whole store has failed. Otherwise it only sets
    /// <see cref="Corruption"/> and keeps the replica running, because the group may need it for a quorum. That is safe
    /// because every read verifies the record that it reads. Thread-safe.
    /// </summary>
    public void ReportCorruption(RecordCorruptException corruption)
    {
        if (corruption.IsRepairedByReopening) CorruptIndexPage = corruption;
        if (corruption.IsConfined) CorruptionReports.Add(corruption);
        else Loop.Post(LoopInput.StoreCorrupt(this, corruption.Message));
    }

    /// <summary>The failure to read an index page, which a restart repairs, or null. Any thread may set it.</summary>
    public RecordCorruptException? CorruptIndexPage { get; set; }

    public NodeError NotLeaderError() =>
        new(NodeErrorCode.NotLeader, $"this node does not lead group {Group}")
        {
            LeaderNode = View.Leader, RetryAfter = TimeSpan.FromMilliseconds(10),
        };

    public NodeError ReconcilingError() =>
        new(NodeErrorCode.Unavailable, $"group {Group} is verifying its leases after a recovery; try again")
        {
            RetryAfter = TimeSpan.FromMilliseconds(50),
        };

    public NodeError StoppedError() =>
        new(NodeErrorCode.Unavailable, $"the replica of group {Group} on this node has stopped: {StoppedReason}")
        {
            Reason = NodeErrorReason.Stopping,
        };
}

/// <summary>The statistics that the apply worker publishes for the status.</summary>
/// <param name="Applied">The index at which all values were taken, so that the hashes of two replicas can be
/// compared.</param>
/// <param name="StateHash">The hash of the state at that index.</param>
/// <param name="Sessions">The number of client sessions.</param>
/// <param name="Alarm">Set if the state hash has differed from another replica's.</param>
internal sealed record ReplicaStatistics(LogIndex Applied, ulong StateHash, int Sessions, string? Alarm)
{
    public static readonly ReplicaStatistics None = new(LogIndex.None, 0, 0, null);
}
