using System.Net.Http.Json;
using System.Text;
using System.Text.Json.Nodes;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Client;
using KvStore.Etcd.V3;
using KvStore.Testing;
using static KvStore.Cli.Tests.Etcd.MigrationScene;

namespace KvStore.Cli.Tests.Etcd;

/// <summary>
/// Tests the largest values and very long keys in an etcd keyspace, at etcd's highest request size of 10 MiB.
/// </summary>
public sealed class LargeRecordTests : IDisposable
{
    public const int RequestBytesMax = 10 << 20;
    public static readonly ByteString Value = Random(RequestBytesMax - 1000);
    public static readonly ByteString LongKey = ByteString.CopyFrom([.. "long/"u8, .. Random(1_200_000).Span]);

    private readonly string _backups = Directory.CreateTempSubdirectory("kvstore-large-").FullName;

    public void Dispose() => Directory.Delete(_backups, recursive: true);

    public static KvTestClusterOptions Options(int nodes = 1, int replicas = 3) => new()
    {
        Nodes = nodes,
        ConfigureNode = node =>
            node with { ValueBytesMax = RequestBytesMax, CheckpointLogMebibytes = 1, ReplicasPerGroup = replicas },
    };

    /// <summary>
    /// Asserts that the entries are exactly the large value and the long key. It avoids Assert.Equal, which would
    /// compare the megabytes one byte at a time.
    /// </summary>
    internal static void AssertBoth(IEnumerable<KeyValue> entries) => Assert.True(
        entries.Select(each => (each.Key, each.Value)).SequenceEqual([(Bytes("large"), Value), (LongKey, Bytes("v"))]));

    [Fact]
    [Trait("Category", "Long")]
    public async Task They_survive_reclaim_a_replica_move_a_restart_and_a_restore()
    {
        using var log = new FakeLoggerFactory();
        // Use a single replica, so that a busy machine cannot cause an election. An etcd client would not retry a write
        // that fails during an election.
        await using var cluster =
            await KvTestCluster.StartAsync(Options(nodes: 2, replicas: 1) with { LoggerFactory = log });
        var map = await cluster.Client.Cluster.MapAsync();
        var group = map.Groups.Single(each => each.Id == map.Ranges.Single(range => range.Keyspace == "etcd").Group);
        // This node has no replica yet, so it relays the calls.
        var spare = cluster.Nodes.Single(node => group.Replicas.All(replica => replica.Node != node.Id));
        using var channel = EtcdProcess.Connect(spare.Endpoint);
        var (etcd, leases) = (new KV.KVClient(channel), new Lease.LeaseClient(channel));

        var lease = (await leases.LeaseGrantAsync(new() { TTL = 3600 })).ID;
        var put = new PutRequest { Key = Bytes("large"), Value = Value };
        for (var i = 0; i < 2; i++) await etcd.PutAsync(put, deadline: DateTime.UtcNow + Patiently.Limit);
        put.PrevKv = true;
        Assert.True(Value == (await etcd.PutAsync(put, deadline: DateTime.UtcNow + Patiently.Limit)).PrevKv.Value);
        var last = (await etcd.PutAsync(new() { Key = LongKey, Value = Bytes("v"), Lease = lease })).Header.Revision;
        var events = await EventsAsync(channel, last - 1, last);
        AssertBoth(events.Select(each => each.Kv));
        Assert.True(Value == events[0].PrevKv.Value);

        await etcd.CompactAsync(new() { Revision = last });
        // This write causes a checkpoint, after which the replica reclaims space in its log.
        await etcd.PutAsync(new() { Key = LongKey, IgnoreValue = true, IgnoreLease = true });
        await log.UntilLoggedAsync(record => record.Id.Name == "Reclaimed", "the replica reclaims space");
        await RunAsync(cluster, "node", "drain", $"{group.Replicas[0].Node}");
        await Task.WhenAll(cluster.Nodes.Select(node => node.KillAsync()));
        await Task.WhenAll(cluster.Nodes.Select(node => node.RestartAsync()));
        await RunAsync(cluster, "backup", "create", _backups);
        await RunAsync(cluster, "replica", "verify", $"{spare.Id}");
        using (var moved = EtcdProcess.Connect(spare.Endpoint)) await AssertStoredAsync(moved);

        await using var restored = await KvTestCluster.StartAsync(Options());
        await RunAsync(restored, "restore", _backups);
        using var target = EtcdProcess.Connect(restored.Endpoints[0]);
        await AssertStoredAsync(target);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Native_clients_read_watch_export_import_and_delete_them()
    {
        await using var cluster = await KvTestCluster.StartAsync(Options());
        using var channel = EtcdProcess.Connect(cluster.Endpoints[0]);
        var first = await new KV.KVClient(channel).PutAsync(new() { Key = LongKey, Value = Bytes("v") });
        await new KV.KVClient(channel).PutAsync(new() { Key = Bytes("large"), Value = Value });
        var (keys, key) = (cluster.Client.Keyspace("etcd"), new KvBytes(LongKey.Memory));

        var exported = await RunAsync(cluster, "export", "--keyspace", "etcd");
        Assert.True((await keys.DeleteAsync(key)).Existed);
        await RunAsync(cluster, "del", "--keyspace", "etcd", "--all");
        var imported = await CliRun.OfBytesAsync(["import", "--keyspace", "etcd", "--timeout", "60s"],
            cluster.ConnectionString, exported);
        Assert.True(imported.ExitCode == 0, imported.Error);
        Assert.True(new KvBytes(Value.Memory) == (await keys.GetAsync("large"))!.Value.Value);
        await keys.RunAsync(async tx =>
        {
            Assert.Equal("v", (await tx.ScanAsync(KvRange.From(key)).SingleAsync()).ValueText);
            tx.Put(key, (await tx.GetAsync(key))!.Value.ValueText + "w");
        });
        var options = new KvWatchOptions { FromRevision = (ulong)first.Header.Revision };
        Assert.Equal(["v", "", "v", "vw"], await keys.WatchAsync(KvRange.Single(key), options)
            .SelectMany(batch => batch.Events).Select(each => each.Entry.ValueText).Take(4).ToListAsync());

        using var http = new HttpClient();
        var watch = new JsonObject
        {
            ["create_request"] = new JsonObject { ["key"] = LongKey.ToBase64(), ["start_revision"] = 1 },
        };
        using var request = new HttpRequestMessage(HttpMethod.Post, $"{cluster.Endpoints[0]}/v3/watch");
        request.Content = JsonContent.Create(watch);
        using var response = await http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
        using var lines = new StreamReader(await response.Content.ReadAsStreamAsync(), Encoding.UTF8);
        Assert.True((bool)JsonNode.Parse((await lines.ReadLineAsync())!)!["result"]!["created"]!);

        await Assert.ThrowsAsync<KvInvalidArgumentException>(async () => await cluster.Client.PutAsync(key, "v"));
        var refused = await Assert.ThrowsAsync<RpcException>(() => new Protocol.V1.Kv.KvClient(channel)
            .PutAsync(new() { Key = Bytes("large"), Value = Value }).ResponseAsync);
        Assert.EndsWith("the limit is 3145728", refused.Status.Detail, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_SDK_names_the_setting_when_the_nodes_do_not_accept_the_size()
    {
        await using var cluster = await KvTestCluster.StartAsync(1);
        var refused = await Assert.ThrowsAsync<KvInvalidArgumentException>(
            async () => await cluster.Client.Keyspace("etcd").PutAsync("large", new KvBytes(Value.Memory)));
        Assert.Contains("ValueBytesMax", refused.Message, StringComparison.Ordinal);
    }

    private static ByteString Random(int length)
    {
        var bytes = new byte[length];
        new Random(length).NextBytes(bytes);
        return UnsafeByteOperations.UnsafeWrap(bytes);
    }

    private static async Task AssertStoredAsync(GrpcChannel channel)
    {
        var stored = (await new KV.KVClient(channel).RangeAsync(new() { Key = Unbounded, RangeEnd = Unbounded })).Kvs;
        AssertBoth(stored);
        var lease = new LeaseTimeToLiveRequest { ID = stored[1].Lease, Keys = true };
        Assert.True(LongKey == Assert.Single((await new Lease.LeaseClient(channel).LeaseTimeToLiveAsync(lease)).Keys));
    }

    private static async Task<byte[]> RunAsync(KvTestCluster cluster, params string[] arguments)
    {
        var run = await CliRun.OfAsync([.. arguments, "--timeout", "60s"], cluster.ConnectionString);
        Assert.True(run.ExitCode == 0, run.Error);
        return run.OutputBytes;
    }
}
