namespace KvStore.Client.Diagnostics;

/// <summary>The options of <see cref="KvDiagnostics.TopAsync"/>.</summary>
public sealed record KvTopOptions
{
    /// <summary>The order of the keys, prefixes, users and clients. The default is by operations.</summary>
    public KvTopOrder Order { get; init; }

    /// <summary>The length of each list, from 1 to 1,000. The default is 10.</summary>
    public int Limit { get; init; } = 10;

    /// <summary>The period over which rates are averaged, up to 30 s. The default is 10 s.</summary>
    public TimeSpan Window { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>
    /// Counts only this keyspace. Null selects all keyspaces, or the client's default keyspace if there is a prefix.
    /// </summary>
    public string? Keyspace { get; init; }

    /// <summary>Counts only the keys with this prefix, all of which the caller must be allowed to read.</summary>
    public KvBytes Prefix { get; init; }

    /// <summary>
    /// The number of slash-separated segments after <see cref="Prefix"/> that the listed prefixes include, from 1 to
    /// 16. The default is 1.
    /// </summary>
    public int Depth { get; init; } = 1;
}
