using KvStore.Client.Recipes;

namespace KvStore.Client;

/// <summary>Settings of a hosted queue worker.</summary>
public sealed class KvQueueWorkerOptions
{
    /// <summary>The number of jobs that this instance handles at a time, from 1 to 10,000. The default is 1.</summary>
    public int Concurrency { get; set; } = 1;

    /// <summary>The retry delay and the attempt limit.</summary>
    public KvWorkQueueOptions Queue { get; set; } = new();

    /// <summary>
    /// How long the jobs of a crashed instance stay locked. The minimum is 1 s, and the default is 10 s.
    /// </summary>
    public TimeSpan TimeToLive { get; set; } = TimeSpan.FromSeconds(10);

    /// <summary>The name of a client that <c>AddKeyedKvStoreClient</c> added, or null for the unnamed client.</summary>
    public string? Client { get; set; }
}
