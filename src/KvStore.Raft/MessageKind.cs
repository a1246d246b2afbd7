namespace KvStore.Raft;

/// <summary>
/// The kinds of Raft messages. The numeric values are part of the wire format and must never be reused.
/// </summary>
public enum MessageKind : byte
{
    AppendEntries = 1,
    AppendEntriesResponse = 2,
    RequestVote = 3,
    RequestVoteResponse = 4,
    RequestPreVote = 5,
    RequestPreVoteResponse = 6,
    Heartbeat = 7,
    HeartbeatResponse = 8,
    /// <summary>Announces a Raft snapshot that the host has already received completely and made durable.</summary>
    InstallSnapshot = 9,
    TimeoutNow = 10,
    /// <summary>A follower asks the leader for a read index, in order to serve a follower read.</summary>
    ReadIndex = 11,
    ReadIndexResponse = 12,
    /// <summary>
    /// The leader tells a replica that the committed configuration excludes it. The message is sent when the change
    /// commits, and again whenever the removed replica requests a vote or pre-vote.
    /// </summary>
    Removed = 13,
}
