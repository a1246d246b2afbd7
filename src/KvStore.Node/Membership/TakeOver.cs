using KvStore.Node.Consensus;
using KvStore.Node.Reads;
using KvStore.Node.Replicas;
using KvStore.Raft;
using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Membership;

/// <summary>A request that a replica continue without the voters of permanently lost nodes.</summary>
internal sealed class TakeOver(GroupId group, RecoveryMark recovery, ClusterMap? currentMap)
{
    /// <summary>Covers the lease ids that the lost nodes may have issued: 10,000 per second for five days.</summary>
    private const ulong LeaseGap = 1UL << 32;

    private readonly TaskCompletionSource<string?> _refusal = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>The reason why nothing changed, or null if the replica is campaigning among the survivors.</summary>
    public Task<string?> Refusal => _refusal.Task;

    /// <summary>The command that the meta group must apply, whether it is recovered or has kept its quorum.</summary>
    public static GroupCommand MarkOf(RecoveryMark recovery) =>
        new() { ChangeClusterMap = new() { GiveUpNodes = ClusterMapRecords.ToRecord(recovery) } };

    /// <summary>Asks this node's replica to take its group over. Returns why nothing has changed, or null.</summary>
    /// <exception cref="NodeException">The current map cannot be read yet. Nothing has changed.</exception>
    public static async Task<string?> RequestAsync(
        ReplicaRegistry replicas, ReadPath reads, GroupId group, RecoveryMark recovery)
    {
        var map = group == GroupId.Meta ? null : await ReadCurrentMapAsync(replicas, reads, recovery);
        if (replicas.View.Find(group) is not { } replica) return "this node has no replica of the group";
        var order = new TakeOver(group, recovery, map);
        replica.Loop.Post(LoopInput.TakeOver(replica, order));
        return await order.Refusal;
    }

    public void Refuse(string reason) => _refusal.SetResult(reason);

    public void Run(RaftNode raft, Func<ReplicaId, NodeId> nodeOf, ClusterMap? map, ulong groupTime, MonotonicTime now)
    {
        map = currentMap ?? map;
        var current = raft.Configuration;
        // A replica that has missed a membership change still lists members that have been deleted since.
        var newer = map?.Find(group) is { } copy
            && copy.ConfigurationIndex > raft.ConfigurationIndexAt(raft.LastIndex).Value ? copy.Replicas : null;
        if (newer is not null ? KeepsQuorum(newer)
            : HasQuorum(current.Voters) && (!current.IsJoint || HasQuorum(current.Outgoing)))
        {
            Refuse("the group still has a quorum of voters");
            return;
        }
        var survivors = current.Members().Where(Survives).ToList();
        var voters = survivors.FindAll(member => current.IsVoter(member) || WasPromoted(member));
        var isTaken = voters.Count > 0 && raft.TakeOver(
            new Configuration(voters, learners: [.. survivors.Except(voters)]), FirstEntry(map, groupTime), now);
        _refusal.SetResult(isTaken ? null : "the group has a leader, or this replica is not a voter");

        bool Survives(ReplicaId member) => newer is null ? !recovery.LostNodes.Contains(nodeOf(member))
            : newer.Any(replica => replica.Id == member && !recovery.LostNodes.Contains(replica.Node));
        bool WasPromoted(ReplicaId member) =>
            newer is not null && newer.Any(replica => replica.Id == member && replica.Kind == ReplicaKind.Voter);
        bool HasQuorum(IReadOnlyList<ReplicaId> all) => all.Count(Survives) > all.Count / 2;
        bool KeepsQuorum(IReadOnlyList<ReplicaDescriptor> replicas) =>
            HasQuorum([.. replicas.Where(replica => replica.Kind == ReplicaKind.Voter).Select(replica => replica.Id)]);
    }

    /// <summary>
    /// A survivor that was behind may have an old map, with an old cluster version and old members. The result is null
    /// if the meta group has no known leader, because an operator must be able to recover a group in that case too.
    /// </summary>
    private static async Task<ClusterMap?> ReadCurrentMapAsync(
        ReplicaRegistry replicas, ReadPath reads, RecoveryMark recovery)
    {
        try
        {
            return await reads.InspectAsync(
                GroupId.Meta, ReadConsistency.Follower, static (machine, _) => machine.Map, CancellationToken.None);
        }
        catch (NodeException e)
        {
            // A learner has no election timeout, so it can still name a leader that is lost.
            var leader = replicas.View.Find(GroupId.Meta)?.View.Leader ?? NodeId.None;
            if (leader == NodeId.None || recovery.LostNodes.Contains(leader)) return null;
            throw new NodeException(new NodeError(NodeErrorCode.Unavailable,
                $"the current cluster map cannot be read yet ({e.Error.Message}). Nothing has changed; try again"));
        }
    }

    /// <summary>
    /// Ensures that no revision, fencing token, lease id or session id from a lost entry is issued again. Otherwise a
    /// watch would silently miss events, and two holders of a lock could have the same token.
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
