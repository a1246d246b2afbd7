using KvStore.Client;
using KvStore.Client.Indexes;
using KvStore.Client.Recipes;
using KvStore.Client.Transactions;

namespace KvStore.Jepsen.Workloads.Serializability;

/// <summary>Runs steps in the body of <c>RunAsync</c>, and returns their results in the form of the model.</summary>
internal static class BodySteps
{
    public static async Task<string> RunAsync(KvClient client, IKvTransactionContext transaction, Step step)
    {
        switch (step)
        {
            case Step.Put put:
                transaction.Put(put.Key, (KvBytes)put.Value, OptionsOf(put));
                return "";
            case Step.Delete { Keys.End: null } delete:
                transaction.Delete((KvBytes)delete.Keys.Start);
                return "";
            case Step.Delete delete:
                transaction.Delete(delete.Keys.ToRange());
                return "";
            case Step.Increment { IsBlind: true } increment:
                await transaction.AddAsync(increment.Key, increment.Delta);
                return "";
            case Step.Increment increment:
                return $"{await transaction.IncrementAsync(increment.Key, increment.Delta)}";
            case Step.Update update:
                await transaction.UpdateAsync(update.Key, OneShotSteps.UpdateOf(update), OptionsOf(update.Lifetime));
                return "";
            case Step.Enqueue { IsId: true } job:
                return $"{await QueueOf(client).TryEnqueueInAsync(transaction, job.Payload, job.Payload)}";
            case Step.Enqueue job:
                await QueueOf(client).EnqueueAsync(transaction, job.Payload);
                return bool.TrueString;
            case Step.Query query:
                return await QueryAsync(client.Indexes, transaction, query);
            default:
                return await ReadAsync(transaction, step);
        }
    }

    /// <summary>Reads through a transaction or a snapshot.</summary>
    public static async Task<string> ReadAsync(IKvReader reader, Step step)
    {
        if (step is Step.Get get) return Describe(await reader.GetAsync(get.Key) is { } found ? [found] : []);
        if (step is Step.Count count) return $"{await reader.CountAsync(count.Keys.ToRange())}";

        var scan = (Step.Scan)step;
        var options = new KvScanOptions
        {
            Limit = scan.Limit,
            PageSize = scan.PageSize,
            Order = scan.IsReverse ? KvScanOrder.Descending : KvScanOrder.Ascending,
            Content = scan.IsKeysOnly ? KvScanContent.KeysOnly : KvScanContent.KeysAndValues,
        };
        return Describe(await reader.ScanAsync(scan.Keys.ToRange(), options).ToListAsync());
    }

    /// <param name="transaction">Null for a query of one page outside a transaction.</param>
    public static async Task<string> QueryAsync(IKvIndexes indexes, IKvTransactionContext? transaction, Step.Query step)
    {
        const string Prefix = GeneratedKeys.RecordPrefix;
        var name = step.Index.Name;
        var query = QueryOf(step);

        if (transaction is null && step.IsCount) return $"{await indexes.CountAsync(Prefix, name, query)}";
        if (transaction is null) return Describe((await indexes.QueryAsync(Prefix, name, query)).Items);
        if (step.IsCount) return $"{await indexes.CountAsync(transaction, Prefix, name, query)}";

        List<KvEntry> records = [];
        for (var pages = 0; pages < step.Pages; pages++)
        {
            var page = await indexes.QueryAsync(transaction, Prefix, name, query);
            records.AddRange(page.Items);
            if (page.NextCursor is null) break;
            query = query with { Cursor = page.NextCursor };
        }

        return Describe(records);
    }

    public static KvWriteOptions OptionsOf(Step.Put put) =>
        OptionsOf(put.Lifetime) with { KeepTimeToLive = put.KeepsTtl };

    private static KvWriteOptions OptionsOf(Lifetime lifetime) =>
        new() { Lease = new KvLeaseId(lifetime.Lease), TimeToLive = OneShotSteps.TtlOf(lifetime.TtlMs) };

    private static KvIndexQuery QueryOf(Step.Query step)
    {
        var query = new KvIndexQuery
        {
            Equal = step.Tenant is null ? [] : [step.Tenant],
            Size = step.PageSize,
            Order = step.IsReverse ? KvScanOrder.Descending : KvScanOrder.Ascending,
        };

        return step.From == step.Through
            ? query with { Equal = [.. query.Equal, step.From] }
            : query with { From = step.From, Through = step.Through };
    }

    private static KvWorkQueue QueueOf(KvClient client) => new(client, GeneratedKeys.Name);

    private static string Describe(IEnumerable<KvEntry> entries) => $"[{string.Join(' ', entries.Select(Describe))}]";

    private static string Describe(KvEntry entry) =>
        entry.Value.Length == 0 ? entry.KeyText : $"{entry.KeyText}={entry.ValueText}";
}
