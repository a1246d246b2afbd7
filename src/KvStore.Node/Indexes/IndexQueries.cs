using KvStore.Node.SnapshotReads;
using KvStore.Raft;

namespace KvStore.Node.Indexes;

/// <summary>
/// Serves the queries and counts of indexes. Any node can do so. Each call throws <see cref="NodeException"/>.
/// </summary>
internal sealed class IndexQueries(IndexOperations indexes, ConsistentReads reads)
{
    /// <summary>
    /// How often a read is repeated because of concurrent writes before it takes key locks. A count can be far more
    /// expensive to repeat than a page.
    /// </summary>
    private const int PageChecksMax = 8, CountChecksMax = 3;

    public async Task<IndexPage> QueryAsync(IndexQuery query, MonotonicTime deadline)
    {
        var reader = new QueryReader(await indexes.RequireReadyAsync(query.Index, deadline), query);
        // A lookup needs no snapshot. A missing entry proves that no record had the values when it was read, and a
        // record that has the values was the only one when it was read.
        if (reader.IsLookup
            && await reads.RunUncheckedAsync(reader.ReadPageAsync, deadline) is { HasStaleEntry: false } found)
            return found;
        return await reads.RunAsync(reader.PageScope, PageChecksMax, reader.ReadPageAsync, deadline);
    }

    public async Task<IndexPage> CountAsync(IndexQuery query, MonotonicTime deadline)
    {
        var reader = new QueryReader(await indexes.RequireReadyAsync(query.Index, deadline), query);
        return await reads.RunAsync(reader.CountScope, CountChecksMax, reader.CountAsync, deadline);
    }
}
