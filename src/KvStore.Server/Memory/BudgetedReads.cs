using KvStore.Node;
using KvStore.Node.Indexes;
using KvStore.Raft;

namespace KvStore.Server.Memory;

/// <summary>
/// Reads within a <see cref="Reservation"/>. The size of a result is known only after the read, so a result that does
/// not fit is dropped, and read again once there is room. Small results therefore never wait.
/// </summary>
internal static class BudgetedReads
{
    /// <summary>The size of a page while the budget has no room for the requested size.</summary>
    private const int SmallPageBytes = LargeReads.SmallBytesMax;

    public static async ValueTask<GetAnswer> GetAsync(KvNode node, GetQuery query, Reservation memory,
        CancellationToken cancellationToken)
    {
        while (true)
        {
            var answer = await node.Reads.GetAsync(query, cancellationToken).ConfigureAwait(false);
            var bytes = answer.Value is { } value ? value.Key.Length + value.Value.Length : 0;
            if (memory.TryHold(bytes)) return answer;
            await memory.HoldAsync(bytes, cancellationToken).ConfigureAwait(false);
        }
    }

    public static async ValueTask<ScanAnswer> ScanAsync(KvNode node, ScanQuery query, Reservation memory,
        CancellationToken cancellationToken)
    {
        var heldBefore = memory.Bytes;
        if (!memory.TryHold(query.BytesMax)) query = query with { BytesMax = SmallPageBytes };
        var bytes = 0L;
        try
        {
            while (true)
            {
                var answer = await node.Scans.ScanAsync(query, cancellationToken).ConfigureAwait(false);
                bytes = answer.Values.Sum(static value => (long)value.Key.Length + value.Value.Length);
                if (memory.TryHold(bytes)) return answer;
                await memory.HoldAsync(Math.Max(heldBefore, bytes), cancellationToken).ConfigureAwait(false);
            }
        }
        finally
        {
            memory.Keep(Math.Min(memory.Bytes, Math.Max(heldBefore, bytes)));
        }
    }

    public static async ValueTask<IndexPage> QueryAsync(KvNode node, IndexQuery query, Reservation memory,
        MonotonicTime deadline, CancellationToken cancellationToken)
    {
        // Like a get, a lookup of one record reserves nothing in advance.
        var isPage = query.Index.FindIn(node.Map) is { } index && !query.Filter.IsLookupIn(index.Definition);
        using var permit = isPage && query.Limit > IndexQuery.LimitByDefault && memory.Call.Budget is { } budget
            ? await budget.Reads.Queries.AcquireAsync(query.Limit, cancellationToken).ConfigureAwait(false) : null;
        if (isPage && !memory.TryHold(query.BytesMax)) query = query with { BytesMax = SmallPageBytes };
        while (true)
        {
            var page = await node.IndexQueries.QueryAsync(query, deadline).ConfigureAwait(false);
            var bytes = page.Records.Sum(static record => (long)record.Key.Length + record.Value.Length);
            if (memory.TryHold(bytes)) return page;
            await memory.HoldAsync(bytes, cancellationToken).ConfigureAwait(false);
        }
    }
}
