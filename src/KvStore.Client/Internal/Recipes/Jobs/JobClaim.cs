namespace KvStore.Client.Internal.Recipes.Jobs;

/// <summary>The result of an attempt to lock a job.</summary>
/// <param name="Lock">The lock, which may have been lost since, or null if it was not acquired.</param>
/// <param name="IsLost">Whether a lost lease, and not another worker, has prevented the acquisition.</param>
internal readonly record struct JobClaim(JobLock? Lock, bool IsLost = false);
