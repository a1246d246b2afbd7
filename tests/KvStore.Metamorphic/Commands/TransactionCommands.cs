using KvStore.Client;
using KvStore.Client.Transactions;

namespace KvStore.Metamorphic.Commands;

internal static class TransactionCommands
{
    public static async Task<string> TransactionAsync(Step step)
    {
        var keyspace = step.Keyspace();
        var unit = SharedUnit(step, keyspace);
        var (read, first, second) = (step.Key(unit), step.Key(unit), step.Key(unit));
        var options = step.WriteOptions(keyspace);
        var put = KvOperation.Put(first, step.Value, options.Lease, KvPrevious.Returned);
        if (options.TimeToLive is { } timeToLive) put = put.WithTimeToLive(timeToLive);
        var nested = KvOperation.Nested([KvCompare.Exists(second)], [KvOperation.Delete(second, KvPrevious.Returned)],
            [KvOperation.Put(second, step.Value)]);
        // The reads come before the writes. If a transaction read back its own write outside its coordinator's group,
        // the key would show revision 0.
        var transaction = keyspace.Transaction().When(KvCompare.Version(read).LessThan(2))
            .Then(KvOperation.Get(KvRange.Prefix(unit ?? step.Unit())), put, nested)
            .Else(KvOperation.Get(read), KvOperation.Delete(KvRange.Prefix(unit ?? step.Unit()), KvPrevious.Returned));
        // Always call AcrossRanges if the transaction writes one key twice. The transaction could otherwise be invalid
        // for two reasons, and the two runs might report different errors.
        if (step.OneOf(true, true, true, false) || first == second) transaction = transaction.AcrossRanges();
        var result = await transaction.CommitAsync(new KvWriteOptions { Fence = options.Fence });
        return $"{result.Succeeded} {Describe(step, keyspace.Name, result.Results)}";
    }

    public static async Task<string> InteractiveTransactionAsync(Step step)
    {
        var keyspace = step.Keyspace();
        var unit = SharedUnit(step, keyspace);
        var (interval, from, to) = (step.Interval(), step.Key(unit), step.Key(unit));
        return await keyspace.RunAsync(async transaction =>
        {
            var entries = await transaction.ScanAsync(interval).ToListAsync();
            var moved = await transaction.GetAsync(from);
            transaction.Delete(from);
            transaction.Put(to, moved?.Value ?? step.Value);
            return step.Seen.Current(keyspace.Name, entries);
        });
    }

    /// <summary>
    /// Returns the key prefix that all keys of a transaction must share, or null if the keys may have different
    /// prefixes. In a keyspace that has reached its quota, the keys must share a prefix, because a delete frees space
    /// only in its own range.
    /// </summary>
    public static string? SharedUnit(Step step, IKvKeyspace keyspace) =>
        step.Client.KeyspacesAtQuota.Contains(keyspace.Name) || step.Chance(25) ? step.Unit() : null;

    private static string Describe(Step step, string keyspace, IEnumerable<KvOperationResult> results) =>
        Observations.List(results.Select(result => result switch
        {
            KvGetResult get => $"got {get.Count} {step.Seen.Current(keyspace, get.Entries)}",
            KvPutResult put => $"replaced {step.Seen.Past(keyspace, put.Previous)}",
            KvDeleteResult delete => $"deleted {delete.Deleted} {step.Seen.Past(keyspace, delete.Previous)}",
            KvNestedResult nested => $"{nested.Succeeded} {Describe(step, keyspace, nested.Results)}",
            _ => throw new NotSupportedException($"{result.GetType().Name} has no description."),
        }));
}
