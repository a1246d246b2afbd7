namespace KvStore.Client;

/// <summary>Options of a scan.</summary>
public sealed record KvScanOptions
{
    private readonly KvScanIsolation? _isolation;

    /// <summary>The consistency level. The default is <see cref="KvConsistency.Linearizable"/>.</summary>
    public KvConsistency Consistency { get; init; } = KvConsistency.Linearizable;

    /// <summary>
    /// The maximum staleness of a <see cref="KvConsistency.Bounded"/> read, from 1 ms to 49 days. The default is 5 s.
    /// </summary>
    public TimeSpan MaxStaleness { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// Whether an interval over several ranges is read from one snapshot. By default it is, except in a bounded or
    /// stale read, because a snapshot needs the leaders of all its ranges.
    /// </summary>
    public KvScanIsolation Isolation
    {
        get => _isolation ?? (AcceptsStaleness ? KvScanIsolation.PerRange : KvScanIsolation.Snapshot);
        init => _isolation = value;
    }

    /// <summary>The order of the keys. The default is ascending.</summary>
    public KvScanOrder Order { get; init; }

    /// <summary>Whether the scan returns values. By default it does.</summary>
    public KvScanContent Content { get; init; }

    /// <summary>The maximum number of keys per page, or 0 for as many as fit in 1 MiB.</summary>
    public int PageSize { get; init; }

    /// <summary>The maximum total number of keys, or 0 for no limit.</summary>
    public long Limit { get; init; }

    /// <summary>
    /// The timeout of each page, including all retries, or null for <see cref="KvClientOptions.Timeout"/>.
    /// </summary>
    public TimeSpan? Timeout { get; init; }

    internal static KvScanOptions Default { get; } = new();

    internal bool AcceptsStaleness => Consistency is KvConsistency.Bounded or KvConsistency.Stale;
}

/// <summary>The order of a scan.</summary>
public enum KvScanOrder
{
    /// <summary>From the first key to the last.</summary>
    Ascending,
    /// <summary>From the last key to the first.</summary>
    Descending,
}

/// <summary>The data that a scan returns.</summary>
public enum KvScanContent
{
    /// <summary>Keys and values.</summary>
    KeysAndValues,
    /// <summary>Keys and their metadata, with empty values.</summary>
    KeysOnly,
}
