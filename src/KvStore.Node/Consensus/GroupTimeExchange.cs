using KvStore.Node.Peer;
using KvStore.Node.Time;
using KvStore.Raft;

namespace KvStore.Node.Consensus;

/// <summary>
/// Exchanges group time (the group's shared clock, by which leases expire) between replicas by attaching it to their
/// Raft messages.
/// </summary>
internal sealed class GroupTimeExchange(RaftNode raft, GroupClock clock)
{
    /// <summary>
    /// Adopts the group time from a message. A follower accepts the time only from the leader of the current term,
    /// because an old leader's time may be far behind.
    /// </summary>
    /// <remarks>
    /// A candidate accepts the time from vote responses, because the candidate may have been down and may be elected
    /// before it hears from any leader. It trusts only voters that have the same log as itself. The clock of a
    /// partitioned voter has drifted since that voter's last entry, and could wrongly expire leases that were renewed
    /// in the meantime.
    /// </remarks>
    public void Learn(GroupMessage message, RaftMessage decoded, MonotonicTime now)
    {
        if (message.GroupTimeUs == 0) return;
        if (!IsVote(decoded.Kind))
        {
            if (decoded.Term == raft.Term && decoded.From == raft.Leader) clock.Set(message.GroupTimeUs, now);
        }
        else if (message.LastIndex == raft.LastIndex.Value && message.LastTerm == raft.TermAt(raft.LastIndex).Value)
        {
            clock.AtLeast(message.GroupTimeUs, now);
        }
    }

    public void Tell(GroupMessage message, MessageKind kind, MonotonicTime now)
    {
        if (raft.Role == RaftRole.Leader && message.Term == raft.Term.Value)
        {
            message.GroupTimeUs = clock.At(now);
        }
        else if (IsVote(kind))
        {
            message.GroupTimeUs = clock.At(now);
            (message.LastIndex, message.LastTerm) = (raft.LastIndex.Value, raft.TermAt(raft.LastIndex).Value);
        }
    }

    private static bool IsVote(MessageKind kind) =>
        kind is MessageKind.RequestVoteResponse or MessageKind.RequestPreVoteResponse;
}
