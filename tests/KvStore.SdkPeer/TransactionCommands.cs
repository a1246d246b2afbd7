using KvStore.Client;
using KvStore.Client.Recipes;
using KvStore.Client.Transactions;

namespace KvStore.SdkPeer;

internal sealed class TransactionCommands(Connection connection)
{
    private KvClient Client => connection.Client;

    public async Task<object?[]> SellAsync(string key, long amount)
    {
        var result = await Client.Transaction().When(KvCompare.IntegerValue(key).AtLeast(amount))
            .Then(KvOperation.Update(key, KvUpdate.Increment(-amount))).Else(KvOperation.Get(key)).CommitAsync();
        return [result.Succeeded, result.Succeeded ? $"{result.Update(0).Number}" : result.Get(0).Entry?.ValueText];
    }

    public Task TransferAsync(string source, string target, string? note = null, KvFence? fence = null) =>
        Client.RunAsync(async tx =>
        {
            tx.Put(source, await tx.GetValueAsync<long>(source) - 1);
            tx.Put(target, await tx.GetValueAsync<long>(target) + 1);
            if (note is not null) tx.Put(note, "");
        }, new KvRunOptions { Fence = fence });

    public Task EditKeepingTtlAsync(string key) => Client.RunAsync(async tx =>
        tx.Put(key, await tx.GetValueAsync<long>(key) + 1, new KvWriteOptions { KeepTimeToLive = true }));

    public Task<string> EmptyTransactionAsync() => Client.RunAsync(_ => "result");

    public Task<string?[]> ScanOwnWritesAsync(string prefix, bool reverse) => Client.RunAsync<string?[]>(async tx =>
    {
        tx.Delete($"{prefix}1");
        tx.Put($"{prefix}25", "new");
        var options = new KvScanOptions { Limit = 2, Order = reverse ? KvScanOrder.Descending : KvScanOrder.Ascending };
        var keys = await tx.ScanAsync(prefix, options).Select(entry => entry.KeyText).ToListAsync();
        return [.. keys, await tx.GetStringAsync($"{prefix}25")];
    });

    public Task<long> ReadWithInterferenceAsync(string key, long until) => Client.RunAsync(async tx =>
    {
        var value = await tx.GetValueAsync<long>(key);
        if (value < until) await Client.IncrementAsync(key);
        return value;
    });

    public Task<int> CountAttemptsAsync(string[] keys) => Client.RunAsync(async tx =>
    {
        foreach (var key in keys) await tx.GetAsync(key);
        tx.Put(keys[0], "");
        return tx.Attempt;
    });

    public Task<int> CountWithPhantomAsync(string prefix, int least) => Client.RunAsync(async tx =>
    {
        var count = await tx.ScanAsync(prefix).CountAsync();
        if (count == 0) await Client.PutAsync($"{prefix}phantom", "");
        return count >= least ? count : throw new ArgumentException("too few");
    });

    public Task PutAndEnqueueAsync(string name, string value, bool throws = false) => Client.RunAsync(async tx =>
    {
        tx.Put(name, value);
        await new KvWorkQueue(Client, name).EnqueueAsync(tx, value);
        if (throws) throw new ArgumentException("abandoned");
    });
}
