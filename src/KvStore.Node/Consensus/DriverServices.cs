using KvStore.Node.Apply;
using KvStore.Node.Disk;
using KvStore.Node.Replicas;
using KvStore.Node.Snapshots;
using KvStore.Node.Time;
using KvStore.Raft;
using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Placement;
using Microsoft.Extensions.Logging;

namespace KvStore.Node.Consensus;

/// <summary>The node services that the drivers of one loop share.</summary>
internal sealed record DriverServices(NodeOptions Options, WalWriter Wal, ReplicaAddresses Addresses,
    SnapshotSender Snapshots, EntryPayloadWriter PayloadWriter, SeededRandom Random, ILogger Logger)
{
    public required NodeBudgets Budgets { get; init; }

    public required Memory.MemoryPressure Memory { get; init; }

    /// <summary>
    /// Returns the index up to which a group should discard its log because the WAL is too large, or none if the WAL is
    /// within its target.
    /// </summary>
    public required Func<GroupId, LogIndex> IndexToForget { get; init; }

    /// <inheritdoc cref="Storage.Wal.QuietGroups.IndexToRelease"/>
    public required Func<GroupId, LogIndex> IndexToRelease { get; init; }

    /// <summary>The newest applied cluster map; null before there is one.</summary>
    public required Func<ClusterMap?> Map { get; init; }

    /// <summary>Whether lease reads are allowed. They are disabled when a replica detects a faulty clock.</summary>
    public required LeaseReadSwitch LeaseTrust { get; init; }

    public required PromiseLimit PromiseLimit { get; init; }

    public required Transport.RoundTrips RoundTrips { get; init; }

    public required Isolation Isolation { get; init; }

    /// <summary>Logs leader changes.</summary>
    public required LeadershipLogger Leaders { get; init; }

    /// <summary>Is informed at each tick of a replica that lags.</summary>
    public required ILockListener LockWaits { get; init; }

    public required LedGroupCounter Led { get; init; }

    public required Health.NodeHealth Health { get; init; }

    public required Func<Measures.CpuUsage> CpuUsage { get; init; }

    public required Func<GroupReplica, RaftNode, GroupClock, ProposalQueue, FollowerProgress, DriverServices,
        ILeaderTasks> CreateLeaderTasks { get; init; }

    /// <summary>Deletes removed replicas from this node.</summary>
    public required ReplicaRemoval Removal { get; init; }

    /// <inheritdoc cref="NodeServices.WallClock"/>
    public required Func<DateTimeOffset> WallClock { get; init; }

    public IReplicaObserver? Observer { get; init; }

    /// <summary>Receives evidence that the data directory was rolled back.</summary>
    public required OutdatedReplicas Outdated { get; init; }

    /// <summary>
    /// Whether another node should lead the group. A node that awaits the raise to the minimum cluster version would
    /// block a data group that nodes of the previous release can serve.
    /// </summary>
    public bool DeclinesLeadership(GroupId group) =>
        Health.DeclinesLeadership || (group != GroupId.Meta && Map().AwaitsRaise());
}
