namespace KvStore.Protocol.Queues;

/// <summary>A job that has used all its attempts, with the reason why the last one failed.</summary>
internal sealed record DeadLetter(string Id, ReadOnlyMemory<byte> Payload, long Attempts, string Reason);
