using KvStore.Raft;
using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Membership;

/// <summary>An order to a replica to go on without the voters of nodes that are lost for good.</summary>
internal sealed class TakeOver(GroupId group, RecoveryMark recovery)
{
    /// <summary>Leases that the lost nodes may have granted among themselves: 10,000 a second for five days.</summary>
    private const ulong LeaseGap = 1UL << 32;

    private readonly TaskCompletionSource<string?> _refusal = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Why nothing has changed; null: the replica stands for election among the survivors.</summary>
    public Task<string?> Refusal => _refusal.Task;

    /// <summary>What the meta group has to apply, whether it is taken over or has kept its quorum.</summary>
    public static GroupCommand MarkOf(RecoveryMark recovery) =>
        new() { ChangeClusterMap = new() { GiveUpNodes = ClusterMapRecords.ToRecord(recovery) } };

    public void Refuse(string reason) => _refusal.SetResult(reason);

    public void Run(RaftNode raft, Func<ReplicaId, NodeId> nodeOf, ClusterMap? map, ulong groupTime, MonotonicTime now)
    {
        var current = raft.Configuration;
        if (HasQuorum(current.Voters) && (!current.IsJoint || HasQuorum(current.Outgoing)))
        {
            Refuse("a quorum of its voters is left");
            return;
        }
        List<ReplicaId> voters = [.. current.Voters.Union(current.Outgoing).Where(Survives)];
        var isTaken = voters.Count > 0 && raft.TakeOver(
            new Configuration(voters, learners: [.. current.Learners.Where(Survives)]), FirstEntry(map, groupTime),
            now);
        _refusal.SetResult(isTaken ? null : "it has a leader, or this replica does not vote");

        bool Survives(ReplicaId member) => !recovery.LostNodes.Contains(nodeOf(member));
        bool HasQuorum(IReadOnlyList<ReplicaId> all) => all.Count(Survives) > all.Count / 2;
    }

    /// <summary>
    /// No revision, fencing token, lease or client session that lost entries gave out is given out again: a watch would
    /// miss events in silence, and two holders of a lock would have one token.
    /// </summary>
    private byte[] FirstEntry(ClusterMap? map, ulong groupTime)
    {
        var entry = new EntryPayloadWriter();
        entry.Begin(groupTime);
        var microseconds = (ulong)recovery.UnixTimeMilliseconds * 1000;
        entry.Add(new GroupCommand { StartAbove = new() { Number = microseconds, LeaseGap = LeaseGap } });
        if (map is { ClusterVersion: >= ClusterVersions.Reconciling })
        {
            var others = map.Groups.Where(other => other.Id != group).Select(other => other.Id.Value);
            var begin = new BeginReconciliation { RecoveryId = microseconds, OtherGroups = { others } };
            entry.Add(new GroupCommand { Reconcile = new() { Begin = begin } });
        }
        if (group != GroupId.Meta) return entry.Finish();
        entry.Add(new GroupCommand { ChangeClusterMap = new() { RaiseClusterVersion = ClusterVersions.ChangingMap } });
        entry.Add(MarkOf(recovery));
        return entry.Finish();
    }
}
