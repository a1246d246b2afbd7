namespace KvStore.Bench.Suite;

/// <summary>What followed the kill of a coordinator's leader.</summary>
/// <param name="Time">The time from the kill until every key of the open transactions had accepted a write.</param>
/// <param name="LockedKeys">How many keys the kill left locked in the group whose leader survived.</param>
internal sealed record LockRelease(TimeSpan Time, int LockedKeys);
