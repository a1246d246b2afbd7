namespace KvStore.Client;

/// <summary>Settings of a singleton worker.</summary>
public sealed class KvSingletonOptions
{
    /// <summary>
    /// The name of the election, or null for <c>singleton/</c> followed by the full name of the worker's type. Set it
    /// if the type may be renamed, because instances with different names run at the same time.
    /// </summary>
    public string? Name { get; set; }

    /// <summary>
    /// How long the leadership lasts without a renewal, which is also the time that a failover takes after a crash. The
    /// minimum is 1 s, and the default is 10 s.
    /// </summary>
    public TimeSpan TimeToLive { get; set; } = TimeSpan.FromSeconds(10);

    /// <summary>
    /// How long an instance waits before it campaigns again after its worker or its campaign has failed. It must be
    /// positive and at most 24 hours. The default is 1 s.
    /// </summary>
    public TimeSpan RestartDelay { get; set; } = TimeSpan.FromSeconds(1);

    /// <summary>The name of a client that <c>AddKeyedKvStoreClient</c> added, or null for the unnamed client.</summary>
    public string? Client { get; set; }
}
