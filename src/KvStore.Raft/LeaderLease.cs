namespace KvStore.Raft;

/// <summary>
/// A leader lease, which is valid strictly before <see cref="Until"/>. That time is the send time of the newest
/// heartbeat round that a quorum acknowledged, plus the minimum election timeout × (1 − clock drift). No other replica
/// can be elected while the lease is valid, so a local read of the committed state is linearizable.
/// </summary>
public readonly record struct LeaderLease(Term Term, MonotonicTime Until);
