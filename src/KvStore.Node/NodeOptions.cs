using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Placement;

namespace KvStore.Node;

/// <summary>Settings of one node. The host validates them before anything opens.</summary>
public sealed record NodeOptions
{
    /// <summary>
    /// The node id. If it is none, the id comes from the data directory, or is 1 if the directory is empty.
    /// </summary>
    public required NodeId Id { get; init; }
    public required string DataDirectory { get; init; }
    /// <summary>
    /// The initial members of the cluster. The list must be the same on each of them. An entry without an id refers to
    /// this node.
    /// </summary>
    public required IReadOnlyList<InitialNode> Founders { get; init; }
    /// <summary>
    /// A secret that all initial members share. Together with their list, it determines the cluster id.
    /// </summary>
    public required string Token { get; init; }
    /// <summary>
    /// Whether a new data directory gets a cluster id of its own, because unrelated nodes may have the same
    /// <see cref="Token"/> and <see cref="Founders"/>. It requires that this node is the only initial member.
    /// </summary>
    public bool NeedsUniqueClusterId { get; init; }
    /// <inheritdoc cref="NodeDescriptor.EtcdPorts"/>
    public string EtcdPorts { get; init; } = "";
    /// <summary>
    /// If the data directory was copied to start a separate cluster, the id of the original cluster. Otherwise empty.
    /// </summary>
    public string SeparateFromCluster { get; init; } = "";
    /// <summary>
    /// If this cluster was started from a copy of another cluster's data, the addresses that replace those of the
    /// original nodes.
    /// </summary>
    internal IReadOnlyList<Relocation> Relocations { get; init; } = [];
    public int DataGroups { get; init; } = 4;
    public int ReplicasPerGroup { get; init; } = 3;
    /// <summary>Whether a cluster that this node bootstraps starts with automatic balancing on.</summary>
    public bool BalanceNewCluster { get; init; }
    /// <summary>Whether a cluster that this node bootstraps starts as a standby.</summary>
    public bool BootstrapAsStandby { get; init; }
    /// <summary>The cluster version at which a new cluster starts at most. Simulations of upgrades lower it.</summary>
    internal uint FirstClusterVersionMax { get; init; } = ClusterVersions.Newest;
    /// <summary>The maximum size of a value that an atomic update computes while this node leads the group.</summary>
    public int ValueBytesMax { get; init; } = CommandLimits.ValueBytesMaxDefault;
    /// <summary>Whether the meta group's leader looks for large prefixes even while balancing is off.</summary>
    internal bool SurveysWhileOff { get; init; }
    internal BalancingPolicy BalancingPolicy { get; init; } = new();
    /// <summary>
    /// This node's configured addresses and location, or null if the configuration does not specify them.
    /// </summary>
    internal InitialNode? Own { get; init; }

    internal NodeOptions Of(NodeId id) => this with
    {
        Id = id,
        Founders = [.. Founders.Select(founder => founder.Id == NodeId.None ? founder with { Id = id } : founder)],
    };

    /// <summary>The result of <see cref="Startup.NodeIdentity.FindBootstrapToken"/> for the open directory.</summary>
    internal string? BootstrapToken { get; init; }

    internal BootstrapSettings Founding => new(BootstrapToken ?? Token, Founders, DataGroups, ReplicasPerGroup);
    /// <summary>After a node has been unresponsive for this long, its replicas are moved to other nodes.</summary>
    public TimeSpan ReplaceSilentAfter { get; init; } = TimeSpan.FromMinutes(30);
    /// <summary>A pending replica move is cancelled if its target node has been unresponsive for this long.</summary>
    public TimeSpan MoveBackAfter { get; init; } = TimeSpan.FromSeconds(20);
    /// <summary>
    /// The combined rate limit for the Raft snapshots and range copies that the node sends, or 0 for no limit.
    /// </summary>
    public long CopyBytesPerSecondMax { get; init; }
    /// <summary>The combined rate limit of the index builds that the node drives.</summary>
    public int IndexBuildRecordsPerSecond { get; init; } = 20_000;
    /// <summary>The scrubber's settings, or null if the node has no scrubber, as in simulations.</summary>
    public ScrubOptions? Scrub { get; init; }
    /// <summary>The node's memory limit, and the budgets that have no option of their own.</summary>
    internal MemoryPlan Memory { get; init; } = MemoryPlan.Unlimited;
    /// <summary>
    /// The size limit for one group's unacknowledged entries, both those that this node sends to a follower and those
    /// that a leader sends to this node.
    /// </summary>
    internal long InFlightBytesMax => Memory.GroupBytes / 4;
    public int ReplicaLoops { get; init; } = 1;
    public int ApplyWorkers { get; init; } = 1;
    public TimeSpan HeartbeatInterval { get; init; } = TimeSpan.FromMilliseconds(100);
    public TimeSpan ElectionTimeoutMin { get; init; } = TimeSpan.FromMilliseconds(500);
    public TimeSpan ElectionTimeoutMax { get; init; } = TimeSpan.FromMilliseconds(1000);
    /// <summary>How long a request may wait for a leader to be known or to respond.</summary>
    public TimeSpan LeaderTimeout => ElectionTimeoutMax * 2;
    public double ClockDriftMax { get; init; } = 0.05;
    /// <summary>
    /// Whether a leader serves linearizable reads under its leader lease, which relies on clocks. If false, every such
    /// read is confirmed with a quorum.
    /// </summary>
    public bool LeaseReads { get; init; }
    /// <summary>A group's log is checkpointed after this many bytes.</summary>
    public long CheckpointLogBytes { get; init; } = 64L << 20;
    /// <summary>
    /// Whether each new cluster map triggers a checkpoint. A node that starts without a quorum cannot learn which log
    /// entries are committed, so a quorum-loss recovery on that node can use only the checkpointed map. Some
    /// simulations turn this option off, so that nodes start with old maps, as they would after a crash before the
    /// checkpoint.
    /// </summary>
    internal bool CheckpointsEachMap { get; init; } = true;

    /// <summary>
    /// Whether the only voter of a group reads the values that a write or a merge needs before it proposes them, even
    /// if it knows of no corruption. Servers do so. Simulations do not, so that apply also meets corrupt records there.
    /// </summary>
    internal bool ProbesValues { get; init; }
    /// <summary>
    /// How often each replica confirms with a quorum that it is up to date. The time of the last confirmation tells
    /// operators how much data a quorum-loss recovery may lose. If null, a replica confirms only once after its start.
    /// </summary>
    internal TimeSpan? RecoveryPointInterval { get; init; } = TimeSpan.FromSeconds(2);
    /// <summary>Whether finished log files are compressed. Compressed files are readable in either case.</summary>
    public bool CompressesLogFiles { get; init; }

    /// <summary>The age below which the files of a log that is being overwritten are not compressed.</summary>
    public TimeSpan CompressionDelay { get; init; }
    public long FollowerLagBytesMax { get; init; } = 256L << 20;
    public int EntryBytesMax { get; init; } = 1 << 20;
    /// <summary>The size limit of one group's proposal queue. Further proposals are rejected immediately.</summary>
    public long QueueBytesMax { get; init; } = 64L << 20;
    /// <summary>
    /// The maximum size of the write-ahead log. If all groups together write more than this between two checkpoints,
    /// checkpoints are taken more often.
    /// </summary>
    public long WalTargetBytes { get; init; } = 1536L << 20;
    public int WalSegmentBytes { get; init; } = 64 << 20;
    /// <summary>How often the node looks for deleted files of its WAL. If null, it does so only at shutdown.</summary>
    internal TimeSpan? WalFileCheckInterval { get; init; } = TimeSpan.FromSeconds(1);
    public long DiskReserveBytes { get; init; } = 256L << 20;
    public TimeSpan SessionTimeToLive { get; init; } = TimeSpan.FromMinutes(10);
    /// <summary>
    /// The size limit for a group's client sessions and their results. Above it, whole sessions are evicted, least
    /// recently used first.
    /// </summary>
    public long SessionBytesMax { get; init; } = 64L << 20;
    public TimeSpan HistoryKept { get; init; } = TimeSpan.FromHours(1);
    public ulong HistoryRevisionsKept { get; init; } = 1_000_000;
    /// <summary>Compaction stops waiting for a backup once a range has this many bytes of unsaved history.</summary>
    public long BackupHistoryBytesMax { get; init; } = 1L << 30;
    /// <summary>
    /// The size limit of one watch's event queue. A full queue receives no events until the consumer reads some.
    /// </summary>
    public int WatchQueueBytes { get; init; } = 256 << 10;
    /// <summary>The size limit for the event queues of all watches together.</summary>
    public long WatchQueueBytesMax { get; init; } = 256L << 20;
    /// <summary>The maximum number of watches on this node. Further watches are rejected.</summary>
    public int WatchesMax { get; init; } = 100_000;
    /// <summary>A watch that has sent nothing for this long sends a bookmark with its current revision.</summary>
    public TimeSpan WatchBookmarkInterval { get; init; } = TimeSpan.FromSeconds(5);
    /// <summary>
    /// A replica that has known no leader or has lagged for this long ends its watches and lock waits, so that their
    /// clients move to another node.
    /// </summary>
    public TimeSpan WatchLeaderlessMax { get; init; } = TimeSpan.FromSeconds(5);
}
