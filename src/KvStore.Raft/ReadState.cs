namespace KvStore.Raft;

/// <summary>
/// The result of <see cref="RaftNode.ReadIndex"/>. A read is linearizable once the state machine has applied
/// <see cref="Index"/>. If <see cref="Failed"/> is set, the caller should retry: the leader changed or is unknown, the
/// request timed out, or too many reads are pending.
/// </summary>
public readonly record struct ReadState(ulong RequestId, LogIndex Index, bool Failed);
