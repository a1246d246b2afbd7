namespace KvStore.Raft;

/// <summary>
/// A leader lease, which is valid strictly before <see cref="Until"/>. Until then, the leader can rely on the
/// <see cref="VoterPromise"/> of each voter in a quorum. No other replica can be elected while the lease is valid, so a
/// local read of the committed state is linearizable.
/// </summary>
public readonly record struct LeaderLease(Term Term, MonotonicTime Until);
