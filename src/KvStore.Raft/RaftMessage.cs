namespace KvStore.Raft;

/// <summary>A message between two replicas of a group. Fields that the message's kind does not use are zero.</summary>
public sealed class RaftMessage
{
    public required MessageKind Kind { get; init; }
    public required ReplicaId From { get; init; }
    public required ReplicaId To { get; init; }
    public required Term Term { get; init; }

    /// <summary>
    /// A log index whose meaning depends on the kind. In AppendEntries, it is the index before <see cref="Entries"/>.
    /// In a vote request, it is the candidate's last index. In AppendEntriesResponse, it is the last matching index or
    /// the rejected index. In InstallSnapshot, it is the snapshot's last index. In ReadIndexResponse, it is the read
    /// index. In Removed, it is a committed index whose configuration excludes the recipient.
    /// </summary>
    public LogIndex Index { get; init; }

    /// <summary>
    /// The term of the entry at <see cref="Index"/>. In a rejection, it is the term of the follower's entry at
    /// <see cref="HintIndex"/>.
    /// </summary>
    public Term LogTerm { get; init; }

    public IReadOnlyList<Entry> Entries { get; init; } = [];

    /// <summary>The sender's commit index. In a heartbeat, it is capped at the recipient's match index.</summary>
    public LogIndex Commit { get; init; }

    public bool Reject { get; init; }

    /// <summary>
    /// In a rejecting AppendEntriesResponse, the highest index at which the follower's log may still match the leader's
    /// log. The leader uses it to backtrack by term.
    /// </summary>
    public LogIndex HintIndex { get; init; }

    /// <summary>
    /// In a heartbeat and its response, the number of the heartbeat round, which is unique within the term. In
    /// ReadIndex and its response, the id of the request.
    /// </summary>
    public ulong Round { get; init; }

    /// <summary>
    /// In a vote request, whether the election is part of a leadership transfer. If so, the recipient may vote even
    /// though it has recently heard from the leader.
    /// </summary>
    public bool Transfer { get; init; }

    /// <summary>
    /// The sender's clock, in microseconds since the replica started. It is positive in heartbeats, heartbeat responses
    /// and rejections sent to the leader of an earlier term. Zero means that the message has no clock reading.
    /// </summary>
    public ulong ClockMicroseconds { get; init; }

    /// <summary>In a heartbeat response, the sender's promise. The host may shorten it.</summary>
    public VoterPromise Promise { get; init; }

    /// <summary>In ReadIndex, the proof of leadership that the requester accepts.</summary>
    public ReadConfirmationMode Proof { get; init; }

    /// <summary>In InstallSnapshot, the configuration as of <see cref="Index"/>.</summary>
    public Configuration? Configuration { get; init; }
}
