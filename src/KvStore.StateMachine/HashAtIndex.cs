using KvStore.Raft;

namespace KvStore.StateMachine;

/// <summary>
/// The running state hash after one entry. If two replicas of a group have different hashes at the same index, they
/// have diverged.
/// </summary>
public sealed record HashAtIndex(LogIndex Index, ulong Hash);
