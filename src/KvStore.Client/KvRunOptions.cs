namespace KvStore.Client;

/// <summary>Options of <see cref="KvKeyspace.RunAsync"/>.</summary>
public sealed record KvRunOptions
{
    /// <summary>
    /// The lock that the caller must still hold at the commit, or null for an unfenced transaction. If the token no
    /// longer holds the lock, the call throws <see cref="KvFencedException"/>.
    /// </summary>
    public KvFence? Fence { get; init; }

    /// <summary>
    /// The timeout of each read, each commit and each wait in the queue of a contended key, or null for
    /// <see cref="KvClientOptions.Timeout"/>. To limit the whole call, use a cancellation token.
    /// </summary>
    public TimeSpan? Timeout { get; init; }

    /// <summary>
    /// The maximum number of times that the body runs, at least 1. The default is 50. If the last attempt also
    /// conflicts, the call throws <see cref="KvConflictException"/>.
    /// </summary>
    public int MaxAttempts { get; init; } = 50;

    /// <summary>
    /// Whether the transaction may share a commit with concurrent transactions of the same client that use the same
    /// contended key and also set this option. That raises the throughput, and the isolation stays the same. The
    /// transactions then have one revision, each key's version rises by one, and watchers see only its last value. A
    /// transient error or an unknown outcome affects all of them. The default is false.
    /// </summary>
    public bool ShareCommit { get; init; }
}
