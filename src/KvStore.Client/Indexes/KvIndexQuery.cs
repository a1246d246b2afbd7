namespace KvStore.Client.Indexes;

/// <summary>
/// Selects records by the leading fields of an index, and by bounds or a text prefix of the next field. Each value
/// must have the type of its field. An enum counts as an integer, and a <see cref="DateOnly"/> as text.
/// </summary>
public sealed record KvIndexQuery
{
    /// <summary>The values of the leading fields. By default there are none, so all records match.</summary>
    public IReadOnlyList<KvKeyPart> Equal { get; init; } = [];

    /// <summary>The inclusive lower bound of the next field.</summary>
    public KvKeyPart? From { get; init; }

    /// <summary>The exclusive lower bound of the next field.</summary>
    public KvKeyPart? After { get; init; }

    /// <summary>The inclusive upper bound of the next field.</summary>
    public KvKeyPart? Through { get; init; }

    /// <summary>The exclusive upper bound of the next field.</summary>
    public KvKeyPart? Before { get; init; }

    /// <summary>The text with which the next field starts. It cannot be combined with a bound.</summary>
    public string? StartsWith { get; init; }

    /// <summary>The order by the fields and then by the key. The default is ascending.</summary>
    public KvScanOrder Order { get; init; }

    /// <summary>
    /// A standby serves only <see cref="KvConsistency.Stale"/> queries. A primary serves every level linearizably.
    /// </summary>
    public KvConsistency Consistency { get; init; }

    /// <summary>The maximum number of records in the page. The default is 100, and a page has at most 1,000.</summary>
    public int Size { get; init; } = 100;

    /// <summary>
    /// The <see cref="KvPage{T}.NextCursor"/> of the previous page, or null or an empty string for the first page. The
    /// values, the bounds and the order must be the same as for that page.
    /// </summary>
    public string? Cursor { get; init; }

    /// <summary>
    /// Whether strings are parsed as the types of their fields, so that <c>"42"</c> matches an integer. Use it for
    /// values from a command line or a URL. The default is false.
    /// </summary>
    public bool ParsesStrings { get; init; }

    /// <summary>Whether the page's cursor also holds its snapshot.</summary>
    internal bool KeepsSnapshot { get; init; }
}
