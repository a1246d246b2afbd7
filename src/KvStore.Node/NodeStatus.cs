using KvStore.Node.Backups;
using KvStore.Node.Measures;
using KvStore.Node.Replicas;
using KvStore.Node.Transactions;
using KvStore.Raft;
using KvStore.StateMachine.Ranges;

namespace KvStore.Node;

public sealed record NodeStatus(NodeId Id, ReadOnlyMemory<byte> ClusterId, ReadinessFailure? NotReady,
    IReadOnlyList<ReplicaStatus> Replicas, long WalBytes);

/// <summary>
/// The status of one replica. <see cref="StateHash"/> is the hash of the state at <see cref="Applied"/>.
/// <see cref="StoppedReason"/> is set if the replica has stopped. <see cref="Alarm"/> is set if its state hash has
/// differed from another replica's.
/// </summary>
public sealed record ReplicaStatus(GroupId Group, ReplicaId Replica, RaftRole Role, Term Term, NodeId Leader,
    LogIndex Commit, LogIndex Applied, LogIndex Last, LogIndex First,
    long Keys, ulong StateHash, int Sessions, string? StoppedReason)
{
    public string? Alarm { get; init; }

    /// <inheritdoc cref="GroupReplica.Corruption"/>
    internal string? Corruption { get; init; }

    /// <summary>Whether a fault has stopped the replica. A move or a rebuild is not a fault.</summary>
    internal bool HasFailed => StoppedReason is not (null or GroupReplica.RemovedReason);

    /// <summary>The term of the entry at <see cref="Last"/>.</summary>
    public Term LastTerm { get; init; }

    /// <inheritdoc cref="RecoveryPointTracker.WholeAt"/>
    internal MonotonicTime? WholeAt { get; init; }

    /// <inheritdoc cref="RecoveryPointTracker.WritesPerSecondMax"/>
    internal long WritesPerSecondMax { get; init; }

    /// <summary>What remains to be reconciled after a recovery; null if nothing does.</summary>
    internal string? Reconciliation { get; init; }

    /// <summary>
    /// The replica has applied every write that was acknowledged before this time. Null if no such time is known.
    /// </summary>
    internal MonotonicTime? CompleteAt { get; init; }

    /// <summary>How often the replica has become the group's leader since the node started.</summary>
    internal long TimesLed { get; init; }

    /// <inheritdoc cref="ReplicaView.LeadersSeen"/>
    internal long LeadersSeen { get; init; }

    /// <summary>The leader's view of the group's other members. Empty if this replica is not the leader.</summary>
    internal IReadOnlyList<FollowerStatus> Followers { get; init; } = [];

    /// <summary>The ranges that the replica has applied; null while it has no state.</summary>
    internal OwnedRanges? Owned { get; init; }

    /// <summary>
    /// The status of the retention holds, one per continuous backup and range. A hold prevents history from being
    /// compacted.
    /// </summary>
    internal IEnumerable<RetentionHoldStatus> Holds { get; init; } = [];

    /// <summary>The transactions, reservations and snapshots that hold key locks in the group.</summary>
    public int PreparedParts { get; init; }

    /// <summary>The age of the oldest of <see cref="PreparedParts"/>, or zero if there is none.</summary>
    public TimeSpan OldestPartAge { get; init; }

    /// <summary>The committed transactions whose participants are not yet known to have finished.</summary>
    public int CommitRecords { get; init; }

    /// <summary>
    /// Describes the transactions that this node has found to be possibly only partly applied after a recovery.
    /// </summary>
    internal IReadOnlyList<string> TornTransactions { get; init; } = [];

    internal static ReplicaStatus Of(GroupReplica replica, MonotonicTime now = default,
        IReadOnlyList<string>? tornTransactions = null)
    {
        var machine = replica.Machine;
        var parts = machine?.Parts.Open?.All ?? [];
        var (view, statistics) = (replica.View, replica.Statistics);
        var keys = replica.Machine?.Owned.All.Sum(range => range.Store.Keys) ?? 0;
        // Use the applied index that was published together with the state hash. While the apply worker is running, the
        // replica's own applied index can be ahead of that hash.
        return new ReplicaStatus(replica.Group, replica.Id, view.Role, view.Term, view.Leader, replica.Commit,
            statistics.Applied, replica.Last, replica.First, keys, statistics.StateHash, statistics.Sessions,
            replica.StoppedReason)
        {
            Alarm = statistics.Alarm, LastTerm = replica.LastTerm, Corruption = replica.Corruption,
            WholeAt = replica.RecoveryPoint.WholeAt, WritesPerSecondMax = replica.RecoveryPoint.WritesPerSecondMax,
            Reconciliation = machine is null ? null
                : machine.Reconciliation.Describe() ?? Transactions.TornTransactions.DescribeUnsettled(machine),
            PreparedParts = parts.Count, CommitRecords = machine?.Commits.Count ?? 0,
            OldestPartAge = parts.Count == 0
                ? default : PreparedTransactionResolver.AgeOf(parts[0], replica.GroupTimeAt(now)),
            TornTransactions = tornTransactions ?? [], Owned = machine?.Owned,
            CompleteAt = replica.HasCaughtUp ? replica.FreshSince : null,
            TimesLed = replica.TimesLed, LeadersSeen = view.LeadersSeen,
            Followers = view.IsLeader ? replica.Followers : [],
            Holds = replica.Machine?.Owned.All.SelectMany(RetentionHoldStatus.Of).ToArray() ?? [],
        };
    }
}
