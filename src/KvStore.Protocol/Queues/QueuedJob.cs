namespace KvStore.Protocol.Queues;

/// <param name="Attempts">The number of attempts that have started.</param>
/// <param name="DueAt">The end of the job's delay, or null if it has none.</param>
internal sealed record QueuedJob(string Id, ReadOnlyMemory<byte> Payload, long Attempts, DateTimeOffset? DueAt);
