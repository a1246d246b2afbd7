namespace KvStore.Client;

/// <summary>Options of <see cref="KvKeyspace.QueryAsync"/>.</summary>
public sealed record KvQueryOptions
{
    /// <summary>The limit, direction, content, consistency and timeout, as for a scan.</summary>
    public KvScanOptions Scan { get; init; } = new();

    /// <summary>The revision to read, or 0 for the newest.</summary>
    public ulong Revision { get; init; }

    /// <summary>The property by which the entries are ordered before the limit applies. By default the key.</summary>
    public KvSortTarget SortBy { get; init; }

    /// <summary>Omits the keys that were last written before this revision. 0 means no bound.</summary>
    public ulong MinModRevision { get; init; }

    /// <summary>Omits the keys that were last written after this revision. 0 means no bound.</summary>
    public ulong MaxModRevision { get; init; }

    /// <summary>Omits the keys that were created before this revision. 0 means no bound.</summary>
    public ulong MinCreateRevision { get; init; }

    /// <summary>Omits the keys that were created after this revision. 0 means no bound.</summary>
    public ulong MaxCreateRevision { get; init; }

    /// <summary>Returns only the counts and no entries. The limit is then ignored.</summary>
    public bool CountOnly { get; init; }
}
