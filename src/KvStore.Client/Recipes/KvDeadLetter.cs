namespace KvStore.Client.Recipes;

/// <summary>A job of a <see cref="KvWorkQueue"/> that has used all its attempts.</summary>
public sealed class KvDeadLetter
{
    internal KvDeadLetter(string id, KvBytes payload, long attempts, string reason) =>
        (Id, Payload, Attempts, Reason) = (id, payload, attempts, reason);

    /// <summary>The job's id.</summary>
    public string Id { get; }

    /// <summary>The payload that was enqueued.</summary>
    public KvBytes Payload { get; }

    /// <summary>The number of attempts.</summary>
    public long Attempts { get; }

    /// <summary>Why the last attempt failed.</summary>
    public string Reason { get; }
}
