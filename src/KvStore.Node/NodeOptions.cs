using KvStore.Node.Memory;
using KvStore.Raft;
using KvStore.StateMachine.Placement;

namespace KvStore.Node;

/// <summary>Settings of one node. The host validates them before anything opens.</summary>
public sealed record NodeOptions
{
    /// <summary>None: the one that the data directory has; in an empty one 1.</summary>
    public required NodeId Id { get; init; }
    public required string DataDirectory { get; init; }
    /// <summary>Every founder of the cluster, the same list on each; one without an id is this node.</summary>
    public required IReadOnlyList<Founder> Founders { get; init; }
    /// <summary>The same secret word on each founder; with the founders it names the cluster.</summary>
    public required string Token { get; init; }
    /// <inheritdoc cref="NodeDescriptor.EtcdPorts"/>
    public string EtcdPorts { get; init; } = "";
    /// <summary>The id of the cluster that this directory was copied from and is to leave, or empty.</summary>
    public string SeparateFromCluster { get; init; } = "";
    /// <summary>In a separated copy, the addresses that replace those of the original cluster.</summary>
    internal IReadOnlyList<Startup.Relocation> Relocations { get; init; } = [];
    public int DataGroups { get; init; } = 4;
    public int ReplicasPerGroup { get; init; } = 3;
    /// <summary>Whether a cluster that this node bootstraps starts with automatic balancing on.</summary>
    public bool BalanceNewCluster { get; init; }
    /// <summary>Whether the meta group's leader looks for large prefixes even while balancing is off.</summary>
    internal bool SurveysWhileOff { get; init; }
    internal Balancing.BalancingPolicy BalancingPolicy { get; init; } = new();
    /// <summary>This node as its configuration has it; null when that does not say where it is.</summary>
    internal Founder? Own { get; init; }

    internal NodeOptions Of(NodeId id) => this with
    {
        Id = id,
        Founders = [.. Founders.Select(founder => founder.Id == NodeId.None ? founder with { Id = id } : founder)],
    };

    internal Founding Founding => new(Token, Founders, DataGroups, ReplicasPerGroup);
    /// <summary>The replicas of a node that nobody has heard of for so long get other places.</summary>
    public TimeSpan ReplaceSilentAfter { get; init; } = TimeSpan.FromMinutes(30);
    /// <summary>No replica is waited for any longer on a node that went silent before it came.</summary>
    public TimeSpan MoveBackAfter { get; init; } = TimeSpan.FromSeconds(20);
    /// <summary>What the node sends of RaftSnapshots, all together; 0: no limit.</summary>
    public long CopyBytesPerSecondMax { get; init; }
    /// <summary>Null: the node has no scrubber, as in simulations.</summary>
    public Scrubbing.ScrubOptions? Scrub { get; init; }
    /// <summary>The node's memory limit, and the budgets that have no option of their own.</summary>
    internal MemoryPlan Memory { get; init; } = MemoryPlan.Unlimited;
    public int ReplicaLoops { get; init; } = 1;
    public int ApplyWorkers { get; init; } = 1;
    public TimeSpan HeartbeatInterval { get; init; } = TimeSpan.FromMilliseconds(100);
    public TimeSpan ElectionTimeoutMin { get; init; } = TimeSpan.FromMilliseconds(500);
    public TimeSpan ElectionTimeoutMax { get; init; } = TimeSpan.FromMilliseconds(1000);
    /// <summary>For how long a request may wait for a leader to be known or to answer.</summary>
    public TimeSpan LeaderPatience => ElectionTimeoutMax * 2;
    public double ClockDriftMax { get; init; } = 0.05;
    /// <summary>
    /// Linearizable reads at a leader rely on its lease, and so on clocks; false: every one asks a quorum.
    /// </summary>
    public bool LeaseReads { get; init; } = true;
    /// <summary>A group's log is checkpointed after this many bytes.</summary>
    public long CheckpointLogBytes { get; init; } = 64L << 20;
    /// <summary>
    /// A start without a quorum learns of no commit: whoever has to go on alone knows only a checkpoint's map.
    /// Simulations also go without, so that nodes start on maps as old as a crash before the checkpoint leaves them.
    /// </summary>
    internal bool CheckpointsEachMap { get; init; } = true;
    /// <summary>
    /// How often each replica confirms with a quorum that it is up to date, which bounds the loss in a recovery. Null:
    /// only once after its start.
    /// </summary>
    internal TimeSpan? RecoveryPointInterval { get; init; } = TimeSpan.FromSeconds(2);
    public long FollowerLagBytesMax { get; init; } = 256L << 20;
    public int EntryBytesMax { get; init; } = 1 << 20;
    /// <summary>Proposals waiting in one group's queue beyond this are refused at once.</summary>
    public long QueueBytesMax { get; init; } = 64L << 20;
    /// <summary>
    /// What the write-ahead log takes at most. With less than what all groups write between two checkpoints, these come
    /// more often.
    /// </summary>
    public long WalTargetBytes { get; init; } = 1536L << 20;
    public int WalSegmentBytes { get; init; } = 64 << 20;
    public long DiskReserveBytes { get; init; } = 256L << 20;
    public TimeSpan SessionTimeToLive { get; init; } = TimeSpan.FromMinutes(10);
    /// <summary>
    /// What a group keeps of client sessions and their results; beyond it whole sessions end, the longest unused first.
    /// </summary>
    public long SessionBytesMax { get; init; } = 64L << 20;
    public TimeSpan HistoryKept { get; init; } = TimeSpan.FromHours(1);
    public ulong HistoryRevisionsKept { get; init; } = 1_000_000;
    /// <summary>Beyond so much unsaved history of a range, compaction does not wait for a backup.</summary>
    public long BackupHistoryBytesMax { get; init; } = 1L << 30;
    /// <summary>A watch whose consumer has left so many bytes untaken gets no more before it takes some.</summary>
    public int WatchQueueBytes { get; init; } = 256 << 10;
    /// <summary>What consumers of all watches may leave untaken together.</summary>
    public long WatchQueueBytesMax { get; init; } = 256L << 20;
    /// <summary>Watches on this node; more are refused.</summary>
    public int WatchesMax { get; init; } = 100_000;
    /// <summary>A watch that has told nothing for so long tells how far it is.</summary>
    public TimeSpan WatchBookmarkInterval { get; init; } = TimeSpan.FromSeconds(5);
    /// <summary>
    /// A replica that knows no leader for so long ends its watches, so that they go where something may happen.
    /// </summary>
    public TimeSpan WatchLeaderlessMax { get; init; } = TimeSpan.FromSeconds(5);
}
