using KvStore.Node.SnapshotReads;
using KvStore.Raft;
using KvStore.StateMachine.Standby;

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
        var reader = new QueryReader(query.ReadyIndex ?? await indexes.RequireReadyAsync(query.Index, deadline), query);
        return await RequireLoadedAsync(query.Index, await ReadPageAsync(reader, query, deadline), deadline);
    }

    public async Task<IndexPage> CountAsync(IndexQuery query, MonotonicTime deadline)
    {
        var reader = new QueryReader(query.ReadyIndex ?? await indexes.RequireReadyAsync(query.Index, deadline), query);
        return await RequireLoadedAsync(query.Index,
            await reads.RunAsync(reader.CountScope, CountChecksMax, reader.CountAsync, deadline), deadline);
    }

    private async Task<IndexPage> ReadPageAsync(QueryReader reader, IndexQuery query, MonotonicTime deadline)
    {
        if (query.Snapshot is { } snapshot) return await reads.RunInAsync(snapshot, reader.ReadPageAsync, deadline);

        // A lookup needs no snapshot. A missing entry proves that no record had the values when it was read, and a
        // record that has the values was the only one when it was read.
        if (reader.IsLookup
            && await reads.RunUncheckedAsync(reader.ReadPageAsync, deadline) is { HasStaleEntry: false } found)
            return found;

        // Across groups, this checks only the keys of the page. Most queries end with it, and need nothing more.
        var page = await reads.RunAsync(reader.PageScope, PageChecksMax, reader.ReadPageAsync, deadline);
        var lacksSnapshot = query.KeepsSnapshot && page is { Next.IsEmpty: false, Snapshot: null };
        return lacksSnapshot
            ? await reads.RunInNewSnapshotAsync(reader.PageScope, reader.ReadPageAsync, deadline) : page;
    }

    /// <summary>Discards a result if a standby has begun to replace the records, even during the read.</summary>
    private async ValueTask<IndexPage> RequireLoadedAsync(IndexName index, IndexPage result, MonotonicTime deadline) =>
        !GroupRole.Replaces((await indexes.ReadStandbyRoleAsync(deadline))?.Load, index.Keyspace) ? result
            : throw IndexOperations.NotReady(index, "is being loaded from a full backup", NodeErrorCode.Unavailable);
}
