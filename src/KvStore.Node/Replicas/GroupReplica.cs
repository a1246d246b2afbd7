using KvStore.Node.Apply;
using KvStore.Node.Consensus;
using KvStore.Node.HandOffs;
using KvStore.Node.Measures;
using KvStore.Node.Membership;
using KvStore.Node.Memory;
using KvStore.Node.Workers;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.Storage.Engine;

namespace KvStore.Node.Replicas;

/// <summary>
/// One group's copy on this node as every thread may see it: who drives it, and what its loop and its apply worker have
/// published. The consensus side is <see cref="ReplicaDriver"/>, the applied state <see cref="ReplicaApplier"/>.
/// </summary>
internal sealed class GroupReplica(GroupId group, ReplicaId id, ReplicaLoop loop, ApplyWorker applyWorker,
    ReplicaView view, GroupStateMachine? machine)
{
    private long _leaseUntil;
    private ulong _commit;
    private ulong _last;
    private ulong _lastTerm;
    private ulong _first;
    private ulong _applied;
    private ulong _durable;
    private long _freshSince = long.MinValue;
    private long _queuedBytes;
    private long _groupTimeOffset;
    private long _timesLed;
    private IReadOnlyList<FollowerStatus> _followers = [];
    private ReplicaView _view = view;
    private GroupStateMachine? _machine = machine;
    private ReplicaStatistics _statistics = ReplicaStatistics.None;
    private string? _stoppedReason;
    private ulong _fullNode;
    private volatile MemoryLevel _groupMemoryLevel;
    private string? _receiving;
    private IWakeup? _watching;

    public GroupId Group { get; } = group;
    public ReplicaId Id { get; } = id;
    public ReplicaLoop Loop { get; } = loop;
    public ApplyWorker ApplyWorker { get; } = applyWorker;
    public RecoveryPointTracker RecoveryPoint { get; } = new();
    public RangeLoads Load { get; } = new();
    public LargeDeletions Deletions { get; } = new();

    public ReplicaView View { get => Volatile.Read(ref _view); set => Volatile.Write(ref _view, value); }

    /// <summary>
    /// Null while a snapshot is being switched to, and in a replica whose store is damaged. Only its published members
    /// may be read outside the apply worker.
    /// </summary>
    public GroupStateMachine? Machine { get => Volatile.Read(ref _machine); set =>
        Volatile.Write(ref _machine, value); }

    public ReplicaStatistics Statistics { get => Volatile.Read(ref _statistics); set =>
        Volatile.Write(ref _statistics, value); }

    /// <summary>How often it has become the group's leader.</summary>
    public long TimesLed { get => Volatile.Read(ref _timesLed); set => Volatile.Write(ref _timesLed, value); }

    /// <summary>The group's other members when this one led last.</summary>
    public IReadOnlyList<FollowerStatus> Followers { get => Volatile.Read(ref _followers); set =>
        Volatile.Write(ref _followers, value); }

    /// <summary>Why this replica serves no more; null while it does.</summary>
    public string? StoppedReason { get => Volatile.Read(ref _stoppedReason); set =>
        Volatile.Write(ref _stoppedReason, value); }

    /// <summary>
    /// Describes a corrupt record that a reader has found, or is null. The replica still votes and applies entries, but
    /// gives up its leadership (<see cref="MemberDuties"/>) and is rebuilt (<see cref="DamagedReplicas"/>).
    /// </summary>
    public string? Corruption { get => Volatile.Read(ref field); private set => Volatile.Write(ref field, value); }

    /// <summary>The node whose disk makes the group's leader refuse writes, as last reported; or none.</summary>
    public NodeId FullNode
    {
        get => new(Volatile.Read(ref _fullNode));
        set => Volatile.Write(ref _fullNode, value.Value);
    }

    /// <summary>The memory level that the group's leader follows, as last reported.</summary>
    public MemoryLevel GroupMemoryLevel { get => _groupMemoryLevel; set => _groupMemoryLevel = value; }

    /// <summary>On a leader, the lowest limit of <see cref="LargeDeletions"/> among the voters.</summary>
    public int DeletableKeys { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>The size of the batches that wait to be proposed.</summary>
    public long QueuedBytes => Volatile.Read(ref _queuedBytes);

    /// <summary>How far a RaftSnapshot is that is on its way here, in words; null: none is.</summary>
    public string? Receiving { get => Volatile.Read(ref _receiving); set => Volatile.Write(ref _receiving, value); }

    /// <summary>Set on a leader while a hand-off slows the writers of one of its ranges.</summary>
    public WriteThrottle? Throttle { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>Who is to be woken when something was applied, because it is watched; null: nobody.</summary>
    public IWakeup? Watching { get => Volatile.Read(ref _watching); set => Volatile.Write(ref _watching, value); }

    /// <summary>
    /// Until when the leader lease holds; zero when there is none. Written before any message that gives leadership
    /// away.
    /// </summary>
    public MonotonicTime LeaseUntil { get => new(Volatile.Read(ref _leaseUntil)); set =>
        Volatile.Write(ref _leaseUntil, value.Nanoseconds); }

    /// <summary>
    /// Published before anything that tells another node or a caller of it: a client that has seen a write's outcome
    /// finds it at or below this.
    /// </summary>
    public LogIndex Commit { get => new(Volatile.Read(ref _commit)); set => Volatile.Write(ref _commit, value.Value); }

    public LogIndex Last { get => new(Volatile.Read(ref _last)); set => Volatile.Write(ref _last, value.Value); }

    /// <summary>Of the entry at <see cref="Last"/>.</summary>
    public Term LastTerm { get => new(Volatile.Read(ref _lastTerm)); set =>
        Volatile.Write(ref _lastTerm, value.Value); }

    public LogIndex First { get => new(Volatile.Read(ref _first)); set => Volatile.Write(ref _first, value.Value); }

    /// <summary>The state that readers see has applied at least this.</summary>
    public LogIndex Applied { get => new(Volatile.Read(ref _applied)); set =>
        Volatile.Write(ref _applied, value.Value); }

    /// <summary>Entries up to here were written to this node's WAL: a checkpoint never covers more.</summary>
    public LogIndex Durable { get => new(Volatile.Read(ref _durable)); set =>
        Volatile.Write(ref _durable, value.Value); }

    /// <summary>
    /// The applied state holds everything that was committed anywhere at this time of this node's clock. Grows only.
    /// </summary>
    public MonotonicTime FreshSince => new(Volatile.Read(ref _freshSince));

    /// <summary>
    /// Since this node's start the applied state has held, at one time, everything that was committed.
    /// </summary>
    public bool HasCaughtUp => FreshSince.Nanoseconds != long.MinValue;

    /// <summary>Whether the replica had no term and no log when it started.</summary>
    public bool StartedEmpty { get; init; }

    /// <summary>Until then it takes no snapshot: a start reads a state without a term as lost votes.</summary>
    public bool HasStoredTerm { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>Group time minus this node's own time, microseconds, as the loop last saw it.</summary>
    public long GroupTimeOffset { get => Volatile.Read(ref _groupTimeOffset); set =>
        Volatile.Write(ref _groupTimeOffset, value); }

    /// <summary>The group time, in microseconds, that corresponds to a time of this node's clock.</summary>
    public ulong GroupTimeAt(MonotonicTime now) => (ulong)Math.Max(0, GroupTimeOffset + now.Nanoseconds / 1000);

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
    /// Counts a batch against the queue's limit; false, and nothing counted, when it would exceed it. A batch that
    /// only an etcd keyspace accepts may be larger than the limit itself, so it needs only a queue that is not full.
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
    /// Stops the replica if its store has failed. One corrupt record only sets <see cref="Corruption"/>, because the
    /// group may need this replica for its quorum, and every read checks its record anyway. Thread-safe.
    /// </summary>
    public void ReportDamage(RecordDamagedException damage)
    {
        if (damage.IsConfined) Corruption = damage.Message;
        else Loop.Post(LoopInput.StoreDamaged(this, damage.Message));
    }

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

/// <summary>Counts that status shows, published by the apply worker.</summary>
/// <param name="Applied">The index at which all of these were taken, so that hashes of two replicas can be
/// compared.</param>
/// <param name="StateHash">Of the state at that index.</param>
/// <param name="Sessions">Client sessions that it holds.</param>
/// <param name="Alarm">Its hash has differed from another replica's.</param>
internal sealed record ReplicaStatistics(LogIndex Applied, ulong StateHash, int Sessions, string? Alarm)
{
    public static readonly ReplicaStatistics None = new(LogIndex.None, 0, 0, null);
}
