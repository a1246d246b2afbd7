namespace KvStore.Client;

/// <summary>Options of a read.</summary>
public sealed record KvReadOptions
{
    /// <summary>The consistency level. The default is <see cref="KvConsistency.Linearizable"/>.</summary>
    public KvConsistency Consistency { get; init; } = KvConsistency.Linearizable;

    /// <summary>
    /// The maximum staleness of a <see cref="KvConsistency.Bounded"/> read, from 1 ms to 49 days. The default is 5 s.
    /// </summary>
    public TimeSpan MaxStaleness { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// The revision of the key's range at which to read, or 0 for the current state. Reading a compacted revision
    /// throws <see cref="KvCompactedException"/>.
    /// </summary>
    public ulong Revision { get; init; }

    /// <summary>
    /// The timeout of the call, including all retries, or null for <see cref="KvClientOptions.Timeout"/>.
    /// </summary>
    public TimeSpan? Timeout { get; init; }
}
