using System.Globalization;
using KvStore.Client;
using KvStore.Client.Transactions;

namespace KvStore.Metamorphic.Commands;

/// <summary>
/// The commands for atomic updates. Both runs could have the same bug, so the command that sells items also checks the
/// remaining stock and the sequence numbers of the sold items.
/// </summary>
internal static class UpdateCommands
{
    public static async Task<string> UpdateIntegerAsync(Step step)
    {
        var keyspace = step.Keyspace();
        var update = step.OneOf("add", "add", "min", "max") switch
        {
            "add" => KvUpdate.Increment(step.OneOf(0, 60, -1050), minimum: 0, maximum: 1200),
            "min" => KvUpdate.KeepMinimum(1100),
            _ => KvUpdate.KeepMaximum(1100),
        };
        return await UpdateAsync(step, keyspace, step.Key(), update);
    }

    public static async Task<string> PatchAsync(Step step)
    {
        var (keyspace, unit, member) = (step.Keyspace(), step.Unit(), step.OneOf("a", "b"));
        var update = step.OneOf("merge", "merge", "clear", "move") switch
        {
            "merge" => KvUpdate.JsonMergePatch($$"""{ "{{member}}": {{step.Value}}.0 }"""),
            "clear" => KvUpdate.JsonMergePatch($$"""{"{{member}}":null}""").WithoutValue(),
            _ => KvUpdate.JsonPatch($$"""[{"op":"move","from":"/{{member}}","path":"/c"}]"""),
        };
        return await UpdateAsync(step, keyspace, $"{unit}document", update);
    }

    public static async Task<string> AppendAsync(Step step)
    {
        var keyspace = step.Keyspace();
        var (counter, prefix) = Sequence(step, TransactionCommands.SharedUnit(step, keyspace));
        return await UpdateAsync(step, keyspace, counter, KvUpdate.NumberedPut(prefix, (KvBytes)step.Value));
    }

    /// <summary>Sells two items in a one-shot transaction, or restocks if fewer are left.</summary>
    public static async Task<string> SellOrRestockAsync(Step step)
    {
        var keyspace = step.Keyspace();
        var unit = TransactionCommands.SharedUnit(step, keyspace);
        var (stock, (counter, prefix)) = ($"{unit ?? step.OneOf("a/", "p/")}stock", Sequence(step, unit));
        return await CheckSaleAsync(step, keyspace, stock, counter, prefix, async () =>
            (await keyspace.Transaction().When(KvCompare.IntegerValue(stock).AtLeast(2))
                .Then(KvOperation.Increment(stock, -2), KvOperation.Update(counter, TwoItems(step, prefix)))
                .Else(KvOperation.Increment(stock, 5)).CommitAsync()).Succeeded);
    }

    public static async Task<string> SellInteractivelyAsync(Step step)
    {
        var keyspace = step.Keyspace();
        var unit = TransactionCommands.SharedUnit(step, keyspace);
        var (stock, (counter, prefix)) = ($"{unit ?? step.OneOf("a/", "p/")}stock", Sequence(step, unit));
        var readsBack = step.OneOf(true, false);
        return await CheckSaleAsync(step, keyspace, stock, counter, prefix, async () =>
            await keyspace.RunAsync(async transaction =>
            {
                await transaction.UpdateAsync(stock, KvUpdate.Increment(-2, minimum: 0));
                await transaction.UpdateAsync(counter, TwoItems(step, prefix));
                return !readsBack || await transaction.GetAsync(stock) is not null;
            }));
    }

    private static async Task<string> UpdateAsync(Step step, IKvKeyspace keyspace, string key, KvUpdate update)
    {
        if (step.OneOf(true, false, false)) update = update.WithInitialTimeToLive(step.KeyTtl());
        var result = await keyspace.UpdateAsync(key, update, step.Chance(40) ? step.WriteOptions(keyspace) : null);
        return $"{result.Value} {result.Number} {result.Changed} "
            + step.Seen.Current(keyspace.Name, await keyspace.GetAsync(result.Key));
    }

    /// <summary>
    /// Draws a counter key and the prefix of the keys that the counter numbers. Both lie under the key prefix
    /// <paramref name="unit"/>, or under two different prefixes if it is null.
    /// </summary>
    private static (string Counter, string Prefix) Sequence(Step step, string? unit)
    {
        var (counter, items) = unit is null ? step.OneOf(("a/", "k/"), ("p/", "d/")) : (unit, unit);
        return ($"{counter}counter-{items[0]}", $"{items}item-{counter[0]}-");
    }

    private static KvUpdate TwoItems(Step step, string prefix) =>
        KvUpdate.NumberedPut(prefix, (KvBytes)step.Value, (KvBytes)step.Value);

    private static async Task<string> CheckSaleAsync(Step step, IKvKeyspace keyspace, string stock, string counter,
        string prefix, Func<Task<bool>> sell)
    {
        var (available, last) = (await NumberAsync(stock), await NumberAsync(counter));
        if (!await sell()) return $"restocked {await NumberAsync(stock)}";
        var items = await keyspace.ScanAsync(KvRange.Prefix(prefix)).ToListAsync();
        var created = items.Where(item => item.ValueText == step.Value).Select(item => item.KeyText).ToList();
        if (available < 2 || await NumberAsync(stock) != available - 2 || await NumberAsync(counter) != last + 2
            || !created.SequenceEqual([$"{prefix}{last + 1:D20}", $"{prefix}{last + 2:D20}"]))
            throw new ViolationException(
                $"a sale at stock {available} and counter {last} has left stock {await NumberAsync(stock)}, counter "
                + $"{await NumberAsync(counter)} and the new keys {Observations.List(created)}");
        return step.Seen.Current(keyspace.Name, items);

        async Task<long> NumberAsync(string key) =>
            long.Parse((await keyspace.GetAsync(key))?.ValueText ?? "0", CultureInfo.InvariantCulture);
    }
}
