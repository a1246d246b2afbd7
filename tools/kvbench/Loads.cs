using KvStore.Bench.Stores;
using KvStore.Client;

namespace KvStore.Bench;

/// <summary>Connects to the target of one measurement, and runs the load that the options select.</summary>
internal static class Loads
{
    public const int PutsPerTransaction = 64;

    public static async Task<BenchReport> RunAsync(BenchOptions options)
    {
        var keys = new BenchKeys(options);
        if (options.Target is TargetKind.Etcd or TargetKind.DotNext)
        {
            using var etcd = new EtcdStore(options.Cluster.Endpoints);
            // The keys are consecutive, because etcd refuses a transaction that puts one key twice.
            return await MeasureAsync(etcd, etcd.CommitAsync, (_, first) => etcd.PutAllAsync(
                Enumerable.Range(first, PutsPerTransaction)
                    .Select(i => new KvLoadEntry(keys[i % keys.Count], keys.ValueOf(i)))));
        }
        await using var client = await options.Cluster.ConnectAsync(
            options.Target == TargetKind.Session ? KvTransport.Session : KvTransport.Unary);
        var transactions = new SdkTransactions(client, options.HotRanges);
        return await MeasureAsync(new SdkStore(client), transactions.CommitAsync, (_, _) => new ValueTask(
            options.Load == LoadKind.HotPair ? transactions.TransferHotPairAsync() : transactions.AddToHotPairAsync()));

        // The parameter "specific" performs one operation of a load that only this target supports: a transaction of 64
        // puts for etcd, or a hot-key transaction for KvStore.
        Task<BenchReport> MeasureAsync(IStore store, Func<BalanceChange[], ValueTask<bool>> commit,
            Func<int, int, ValueTask> specific)
        {
            var accounts = new TransferAccounts(options.Callers, keys, commit);
            return new LoadRun(options, store, keys, options.Load switch
            {
                LoadKind.Get or LoadKind.Put => (_, index) => store.PutAsync(keys[index], keys.ValueOf(index)),
                LoadKind.Transfer => (caller, _) => accounts.TransferAsync(caller),
                _ => specific,
            }).RunAsync();
        }
    }
}
