using KvStore.Protocol.Queues;

namespace KvStore.Client.Recipes;

/// <summary>A job of a <see cref="KvWorkQueue"/> that was read without taking it.</summary>
public sealed class KvQueuedJob
{
    internal KvQueuedJob(QueuedJob job) =>
        (Id, Payload, Attempts, DueAt) = (job.Id, new KvBytes(job.Payload), job.Attempts, job.DueAt);

    /// <summary>The job's id.</summary>
    public string Id { get; }

    /// <summary>The payload that was enqueued.</summary>
    public KvBytes Payload { get; }

    /// <summary>The number of attempts that have started.</summary>
    public long Attempts { get; }

    /// <summary>The end of the job's delay or retry delay, or null if it has none.</summary>
    public DateTimeOffset? DueAt { get; }
}
