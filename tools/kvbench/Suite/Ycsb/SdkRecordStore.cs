using KvStore.Client;

namespace KvStore.Bench.Suite.Ycsb;

/// <summary>KvStore through the SDK with its default options.</summary>
internal sealed class SdkRecordStore(KvKeyspace keyspace) : IRecordStore
{
    private const string KeyspaceName = "ycsb";

    public string Name => "KvStore";

    /// <summary>Creates a keyspace and splits it into one equal range per group, as before a bulk load.</summary>
    public static async Task<SdkRecordStore> CreateAsync(LocalCluster cluster, KvClient client)
    {
        cluster.Kvctl("keyspace", "create", KeyspaceName).Run();
        var map = await client.Cluster.MapAsync();
        var first = map.Ranges.Single(range => range.Keyspace == KeyspaceName).Group;
        var others = map.Groups.Select(group => group.Id).Except([0UL, first]).ToList();
        var hashesPerGroup = ulong.MaxValue / (ulong)(others.Count + 1);
        foreach (var (index, group) in others.Index())
        {
            await client.Cluster.SplitRangeAsync(RecordTable.KeyOfHash(hashesPerGroup * (ulong)(index + 1)),
                new KvSplitOptions { Keyspace = KeyspaceName, TargetGroup = group });
        }
        return new SdkRecordStore(client.Keyspace(KeyspaceName));
    }

    public async ValueTask<ReadOnlyMemory<byte>?> GetAsync(byte[] key) => (await keyspace.GetAsync(key))?.Value.Memory;

    public async ValueTask PutAsync(byte[] key, byte[] value) => await keyspace.PutAsync(key, value);

    public ValueTask<int> ScanAsync(byte[] start, int limit) =>
        keyspace.ScanAsync(KvRange.From(start), new KvScanOptions { Limit = limit }).CountAsync();
}
