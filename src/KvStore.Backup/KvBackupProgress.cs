namespace KvStore.Backup;

/// <summary>The progress of a full backup or a restore.</summary>
/// <param name="Bytes">The bytes that have been processed.</param>
/// <param name="TotalBytes">The expected total, which is never less than <paramref name="Bytes"/>.</param>
/// <param name="Elapsed">The time since the transfer started.</param>
public readonly record struct KvBackupProgress(long Bytes, long TotalBytes, TimeSpan Elapsed);
