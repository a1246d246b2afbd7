using KvStore.Bench.Data;
using KvStore.Bench.Suite;
using KvStore.Bench.Suite.Scale;
using KvStore.Client;

namespace KvStore.Bench.Stores;

/// <summary>One keyspace of a KvStore cluster, through the SDK.</summary>
internal sealed class SdkStore(IKvOperations keyspace) : IStore
{
    private const int BulkCallers = 256;

    public string Name => "KvStore";

    public async ValueTask<ReadOnlyMemory<byte>> GetAsync(KvBytes key) =>
        (await keyspace.GetAsync(key))?.Value.Memory ?? throw new BenchException($"The key {key} is missing.");

    public async ValueTask PutAsync(KvBytes key, KvBytes value) => await keyspace.PutAsync(key, value);

    public ValueTask<List<KvBytes>> ScanAsync(KvRange range, int limit) =>
        keyspace.ScanAsync(range, new KvScanOptions { Limit = limit }).Select(entry => entry.Key).ToListAsync();

    public Task FillAsync(NumberedKeys keys, int valueBytes, CancellationToken cancellationToken) =>
        Parallel.ForAsync(0, keys.Count, Bulk(cancellationToken),
            (number, _) => PutAsync(keys[number], RandomValues.Create(valueBytes)));

    public Task DeleteIntervalAsync(NumberedKeys keys, CancellationToken cancellationToken) =>
        keyspace.DeleteAsync(new KvRange(keys[0], keys[keys.Count]), cancellationToken);

    public Task DeleteEachAsync(NumberedKeys keys, CancellationToken cancellationToken) =>
        Parallel.ForAsync(0, keys.Count, Bulk(cancellationToken),
            async (number, token) => await keyspace.DeleteAsync(keys[number], token));

    private static ParallelOptions Bulk(CancellationToken cancellationToken) =>
        new() { MaxDegreeOfParallelism = BulkCallers, CancellationToken = cancellationToken };
}
