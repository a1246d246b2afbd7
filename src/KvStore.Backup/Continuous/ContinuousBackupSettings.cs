namespace KvStore.Backup.Continuous;

/// <summary>What <c>kvctl backup run</c> was told.</summary>
/// <param name="Keyspaces">Null: all.</param>
/// <param name="Key">The user's; null: files are not encrypted.</param>
/// <param name="Every">Between segments.</param>
/// <param name="FullEvery">Between full backups.</param>
/// <param name="KeepFor">Moments of this age are promised, older ones pruned; null: nothing is pruned.</param>
/// <param name="BytesPerSecondMax">Of full backups; 0: no limit.</param>
internal sealed record ContinuousBackupSettings(string[]? Keyspaces, byte[]? Key, TimeSpan Every, TimeSpan FullEvery,
    TimeSpan? KeepFor, long BytesPerSecondMax);
