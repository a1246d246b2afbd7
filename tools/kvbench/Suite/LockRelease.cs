namespace KvStore.Bench.Suite;

/// <summary>The result of killing the leader of a transaction's coordinating group.</summary>
/// <param name="Time">The time from the kill until every key of the open transactions had accepted a write.</param>
/// <param name="LockedKeys">How many keys the kill left locked in the group whose leader survived.</param>
internal sealed record LockRelease(TimeSpan Time, int LockedKeys);
