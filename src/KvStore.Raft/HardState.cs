namespace KvStore.Raft;

/// <summary>
/// The state that must be durable before any message that depends on it is sent (Raft paper, figure 2).
/// <see cref="Vote"/> is <see cref="ReplicaId.None"/> if the replica has not voted in <see cref="Term"/>.
/// </summary>
public readonly record struct HardState(Term Term, ReplicaId Vote);
