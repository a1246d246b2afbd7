using KvStore.Node.Consensus;
using KvStore.Node.Reads;
using KvStore.Node.Replicas;
using KvStore.Node.Writes;
using KvStore.Raft;
using KvStore.StateMachine.Placement;

namespace KvStore.Node.Membership;

/// <summary>Prepares a <see cref="ForcedReconfiguration"/> and passes it to this node's replica of the group.</summary>
internal sealed class ForcedReconfigurationPath(NodeId self, ReplicaRegistry replicas, ReadPath reads, WritePath writes)
{
    private static readonly TimeSpan MapChangeTimeout = TimeSpan.FromSeconds(5);

    /// <summary>
    /// Asks this node's replica to take over a group that has lost its quorum. Returns the reason for a refusal, or
    /// null on success.
    /// </summary>
    /// <exception cref="NodeException">The current map or a new replica is not available yet.</exception>
    public async Task<string?> RequestAsync(GroupId group, QuorumRecovery recovery,
        IReadOnlyCollection<string> abandoned, MonotonicTime now)
    {
        var map = group == GroupId.Meta ? null : await ReadCurrentMapAsync(recovery);
        var startsAgain = (map ?? replicas.View.Map) is { } known
            && LostGroupRecovery.CanRestart(known, group, recovery, abandoned);
        if (startsAgain && map is null)
            throw new NodeException(NodeErrorCode.Unavailable,
                "the group has no voter left, and cannot start again until the meta group has a leader; try again, or "
                + "recover the meta group first if it has lost its quorum");
        if (startsAgain
            && await LostGroupRecovery.AddLearnerAsync(self, writes, map!, group, recovery, now + MapChangeTimeout)
                is var learner
            && replicas.View.Find(group)?.Id != learner)
            throw new NodeException(new(NodeErrorCode.Unavailable,
                "this node is still creating an empty replica of the group; try again") { OutcomeUnknown = true });
        if (replicas.View.Find(group) is not { } replica) return "this node has no replica of the group";
        var order = new ForcedReconfiguration(group, recovery, map) { OnlyMember = startsAgain ? replica.Id : null };
        replica.Loop.Post(LoopInput.TakeOver(replica, order));
        return await order.Refusal;
    }

    /// <summary>
    /// Reads the current cluster map, because the local map of a lagging node may have an old cluster version and old
    /// members. If the meta group has no known leader, returns null instead of failing, so that an operator can still
    /// recover a group.
    /// </summary>
    private async Task<ClusterMap?> ReadCurrentMapAsync(QuorumRecovery recovery)
    {
        try
        {
            return await reads.InspectAsync(
                GroupId.Meta, ReadConsistency.FollowerQuorum, static (machine, _) => machine.Map,
                CancellationToken.None);
        }
        catch (NodeException e)
        {
            // Ignore a known leader that is one of the lost nodes. A learner has no election timeout, so it can still
            // name such a leader.
            var leader = replicas.View.Find(GroupId.Meta)?.View.Leader ?? NodeId.None;
            if (leader == NodeId.None || recovery.LostNodes.Contains(leader)) return null;
            throw new NodeException(NodeErrorCode.Unavailable,
                $"the current cluster map cannot be read yet ({e.Error.Message}). Nothing has changed; try again");
        }
    }
}
