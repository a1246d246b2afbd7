using Google.Protobuf;
using KvStore.Client;
using KvStore.Client.Indexes;
using KvStore.Jepsen.Apis;
using KvStore.Jepsen.Processes;
using KvStore.Protocol;
using KvStore.Protocol.V1;

namespace KvStore.Jepsen.Scans;

/// <summary>The keys that the large reads return. They are in an etcd keyspace, which every API can read.</summary>
/// <param name="Folder">The keys' prefix without its slash. The default keyspace has indexed records under it.</param>
/// <param name="Route">The range of the keys.</param>
/// <param name="After">The revision before the first write.</param>
/// <param name="Through">The revision of the last write.</param>
internal sealed record ScannedData(string Folder, Route Route, ulong After, ulong Through)
{
    public const string Keyspace = NodeApis.EtcdKeyspace, Index = "by-name";

    private const int IndexedRecords = 1000;

    public ByteString Start => ByteString.CopyFromUtf8($"{Folder}/");

    public ByteString End => ByteString.CopyFromUtf8($"{Folder}0");

    public static async Task<ScannedData> LoadAsync(KvClient client, ProcessCluster cluster, string folder,
        int valueBytes, int megabytes)
    {
        var value = (KvBytes)"""{"name":"a"}""".PadRight(valueBytes);
        await client.Indexes.CreateAsync(new($"{folder}/", Index, new KvIndexField("/name")));
        await client.LoadAsync(Entries(IndexedRecords));

        using var channel = NodeChannel.Open($"http://{cluster.Endpoints[0]}");
        var header = (await new Kv.KvClient(channel).DescribeHistoryAsync(new() { Keyspace = Keyspace })).Header;
        var route = new Route { RangeId = header.RangeId, Epoch = header.Epoch };
        var after = await HoldAsync(begin: true);
        await client.Keyspace(Keyspace).LoadAsync(Entries(megabytes * 1_000_000 / valueBytes));
        return new ScannedData(folder, route, after, await HoldAsync(begin: false));

        List<KvLoadEntry> Entries(int count) =>
            [.. Enumerable.Range(0, count).Select(i => new KvLoadEntry($"{folder}/{i:D8}", value))];

        async Task<ulong> HoldAsync(bool begin) =>
            (await new Protocol.V1.Backup.BackupClient(channel).HoldHistoryAsync(
                new() { Route = route, Name = folder, Log = 1, Run = 1, Begin = begin })).Revision;
    }
}
