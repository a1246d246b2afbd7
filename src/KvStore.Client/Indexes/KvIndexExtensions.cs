using System.Runtime.CompilerServices;

namespace KvStore.Client.Indexes;

/// <summary>Queries of an index that return all their pages.</summary>
public static class KvIndexExtensions
{
    private static readonly KvIndexQuery AllRecords = new() { Size = 1000 };

    /// <summary>
    /// Reads all records of a query from one snapshot, in the order of the index, and fetches pages as the caller
    /// enumerates. For slow work, follow the cursors of <c>QueryAsync</c> instead, which never expire.
    /// </summary>
    /// <param name="indexes">The indexes of a keyspace.</param>
    /// <param name="prefix">The key prefix of the index.</param>
    /// <param name="name">The name of the index.</param>
    /// <param name="query">The query, or null for all records. <see cref="KvIndexQuery.Size"/> is the number of
    /// records per request.</param>
    /// <param name="cancellationToken">Cancels the enumeration.</param>
    /// <exception cref="KvCompactedException">The enumeration has outlasted the history of its snapshot.</exception>
    /// <inheritdoc cref="IKvIndexes.QueryAsync(KvBytes, string, KvIndexQuery?, CancellationToken)" path="/exception"/>
    public static async IAsyncEnumerable<KvEntry> ScanAsync(this IKvIndexes indexes, KvBytes prefix, string name,
        KvIndexQuery? query = null, [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(indexes);
        var rest = (query ?? AllRecords) with { KeepsSnapshot = true };
        do
        {
            var page = await indexes.QueryAsync(prefix, name, rest, cancellationToken).ConfigureAwait(false);
            foreach (var record in page.Items) yield return record;
            rest = rest with { Cursor = page.NextCursor };
        }
        while (rest.Cursor is not null);
    }
}
