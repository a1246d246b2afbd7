namespace KvStore.Client;

/// <summary>The result of <see cref="KvKeyspace.QueryAsync"/>.</summary>
/// <param name="Entries">The entries that passed the filters, in the requested order and up to the limit.</param>
/// <param name="Count">The number of entries, or with <see cref="KvQueryOptions.CountOnly"/> the number of keys that
/// passed the filters.</param>
/// <param name="TotalCount">The number of keys in the interval, regardless of the limit and the filters.</param>
/// <param name="More">Whether the limit excluded further entries.</param>
/// <param name="Revision">The revision that was read.</param>
public sealed record KvQueryResult(IReadOnlyList<KvEntry> Entries, long Count, long TotalCount, bool More,
    ulong Revision);
