using KvStore.Node.Disk;
using KvStore.Node.Membership;
using KvStore.Node.Replicas;
using KvStore.Node.Snapshots;
using KvStore.Raft;
using KvStore.StateMachine.Entries;
using Microsoft.Extensions.Logging;

namespace KvStore.Node.Consensus;

/// <summary>What the drivers of one loop need of their node.</summary>
internal sealed record DriverServices(NodeOptions Options, WalWriter Wal, ReplicaAddresses Addresses,
    SnapshotSender Snapshots, EntryPayloadWriter PayloadWriter, SeededRandom Random, ILogger Logger)
{
    /// <summary>
    /// Up to where the group should forget its log because the WAL has grown too large; none while it has not.
    /// </summary>
    public required Func<GroupId, LogIndex> IndexToForget { get; init; }

    /// <summary>The newest applied cluster map; null before there is one.</summary>
    public required Func<StateMachine.Placement.ClusterMap?> Map { get; init; }

    /// <summary>Given up when a replica sees that a clock is wrong.</summary>
    public required Reads.LeaseTrust LeaseTrust { get; init; }

    /// <summary>Told of who leads.</summary>
    public required LeaderLog Leaders { get; init; }

    public required LedGroups Led { get; init; }

    /// <summary>How leaders talk to other groups.</summary>
    public required Calls.GroupCalls Calls { get; init; }

    /// <summary>Takes removed replicas off this node.</summary>
    public required ReplicaRemoval Removal { get; init; }

    /// <inheritdoc cref="NodeServices.WallClock"/>
    public required Func<DateTimeOffset> WallClock { get; init; }

    public IReplicaObserver? Observer { get; init; }

    /// <inheritdoc cref="Membership.FounderGreetings.CommonVersion"/>
    public Func<uint?> FoundersVersion { get; init; } = static () => null;

    /// <summary>Receives evidence that the data directory was rolled back.</summary>
    public required OutdatedReplicas Outdated { get; init; }
}
