using KvStore.Bench.Suite.Scale;
using KvStore.Client;

namespace KvStore.Bench.Suite.Cliffs;

/// <summary>The default keyspace of a KvStore cluster, through the SDK.</summary>
internal sealed class SdkStore(LocalCluster cluster, KvClient client, CancellationToken interrupted) : IStore
{
    private readonly ParallelOptions _bulk = new() { MaxDegreeOfParallelism = 256, CancellationToken = interrupted };

    public TimeSpan CpuTime => cluster.CpuTime;

    public Task FillAsync(NumberedKeys keys, byte[] value) =>
        Parallel.ForAsync(0, keys.Count, _bulk, (number, _) => PutAsync(keys[number], value));

    public async ValueTask<bool> ExistsAsync(KvBytes key) => await client.GetAsync(key) is not null;

    public async ValueTask PutAsync(KvBytes key, byte[] value) => await client.PutAsync(key, value);

    public ValueTask<List<KvBytes>> ScanAsync(KvRange range, int limit) =>
        client.ScanAsync(range, new KvScanOptions { Limit = limit }).Select(entry => entry.Key).ToListAsync();

    public Task DeleteIntervalAsync(NumberedKeys keys) =>
        client.DeleteAsync(new KvRange(keys[0], keys[keys.Count]), interrupted);

    public Task DeleteEachAsync(NumberedKeys keys) =>
        Parallel.ForAsync(0, keys.Count, _bulk, async (number, token) => await client.DeleteAsync(keys[number], token));
}
