using KvStore.Node.Peer;
using KvStore.Node.Time;
using KvStore.Raft;

namespace KvStore.Node.Consensus;

/// <summary>The group's time as replicas tell it to each other, beside their Raft messages.</summary>
internal sealed class GroupTimes(RaftNode raft, GroupClock clock)
{
    /// <summary>
    /// A follower's clock follows that of this term's leader; what an old leader says may lie far back. A candidate
    /// hears with the votes what it has missed while it was down, for it may be elected before any leader can tell it:
    /// from voters with the same log only, for the clock of one that was cut off has gone by its own rate since its
    /// newest entry, and leases were renewed since.
    /// </summary>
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
