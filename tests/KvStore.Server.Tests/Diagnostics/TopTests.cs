using System.Net;
using System.Net.Sockets;
using Google.Protobuf;
using Grpc.Net.Client;
using KvStore.Client;
using KvStore.Client.Diagnostics;
using KvStore.Client.Transactions;
using KvStore.Protocol.V1;
using Etcd3 = KvStore.Etcd.V3;

namespace KvStore.Server.Tests.Diagnostics;

/// <summary>
/// Tests the report of the busiest keys. The tests make so few calls that every operation is sampled.
/// </summary>
public sealed class TopTests
{
    private static readonly KvTopOptions All = new() { Limit = 100, Window = TimeSpan.FromSeconds(30) };

    [Theory]
    [InlineData(KvTransport.Session)]
    [InlineData(KvTransport.Unary)]
    [Trait("Category", "Long")]
    public async Task Every_kind_of_call_counts_for_its_keys(KvTransport transport)
    {
        await using var nodes = await SomeNodes.StartAsync(1, replicas: 1);
        await using var client = await SingleNode.ConnectAsync(nodes.Endpoints, transport: transport);
        using var channel = GrpcChannel.ForAddress(nodes.Endpoints[0]);
        var (etcd, longKey) = (new Etcd3.KV.KVClient(channel), "long/" + new string('k', 300));
        await client.PutAsync("a/large", new byte[100_000]);
        await client.GetAsync("a/large");
        await Task.WhenAll(Enumerable.Range(0, 6).Select(_ => client.GetAsync("a/hot").AsTask()));
        await client.GetAsync("a/hot", new KvReadOptions { Consistency = KvConsistency.Stale });
        await client.IncrementAsync("a/hot");
        await client.Transaction().AcrossRanges()
            .Then(KvOperation.Put("a/hot", "1"), KvOperation.Put("z/far", "1")).CommitAsync();
        await client.ScanAsync(KvRange.Prefix("a/")).ToListAsync();
        await client.PutAsync(longKey + "1", "1");
        await client.PutAsync(longKey + "2", "1");
        await etcd.PutAsync(new Etcd3.PutRequest { Key = ByteString.CopyFromUtf8("/registry/pods/1") });
        await etcd.RangeAsync(new Etcd3.RangeRequest { Key = ByteString.CopyFromUtf8("/registry/pods/1") });

        var top = await client.Cluster.Diagnostics.TopAsync(All);
        var one = top.Keys.Single(row => NameOf(row.Key) == "default z/far").Rates.Operations;
        var counts = top.Keys.ToLookup(row => NameOf(row.Key), row => Math.Round(row.Rates.Operations / one));
        Assert.Equal("default a/hot", NameOf(top.Keys[0].Key));
        Assert.Equal([9], counts["default a/hot"]);
        Assert.Equal([2], counts["default a/large"]);
        Assert.Equal([2], counts["etcd /registry/pods/1"]);
        Assert.Equal([1, 1], counts[$"default {longKey[..192]}…"]);
        Assert.NotEmpty(counts["default a/"]);
        Assert.Equal("default a/", NameOf(top.Prefixes[0].Key));
        Assert.Equal(("", "127.0.0.1"), (Assert.Single(top.Users).Name, Assert.Single(top.Clients).Name));
        Assert.Equal(("default a/", 2, 100_013),
            top.LargestPrefixes.Select(row => (NameOf(row.Prefix), row.Keys, row.Bytes)).First());

        var byBytes = await client.Cluster.Diagnostics.TopAsync(All with { Order = KvTopOrder.Bytes, Prefix = "a/" });
        Assert.Equal(["default a/large", "default a/", "default a/hot"], byBytes.Keys.Select(row => NameOf(row.Key)));
        var deeper = await client.Cluster.Diagnostics.TopAsync(All with { Keyspace = "etcd", Depth = 2 });
        Assert.Equal("etcd /registry/pods/", NameOf(Assert.Single(deeper.Prefixes).Key));
        Assert.Equal("etcd /registry/pods/", NameOf(Assert.Single(deeper.LargestPrefixes).Prefix));
    }

    [LinuxFact("a second loopback address")]
    [Trait("Category", "Long")]
    public async Task A_forwarded_call_counts_once_for_its_client_and_a_stopped_node_is_reported()
    {
        await using var nodes = await SomeNodes.StartAsync(3, replicas: 1);
        await using var client = await SingleNode.ConnectAsync(nodes.Endpoints);
        foreach (var endpoint in nodes.Endpoints)
        {
            using var channel = ChannelFrom(IPAddress.Parse("127.0.0.2"), endpoint);
            await new Kv.KvClient(channel).PutAsync(new PutRequest { Key = ByteString.CopyFromUtf8("a/1") });
        }

        var top = await client.Cluster.Diagnostics.TopAsync(All);
        Assert.Equal("127.0.0.2", Assert.Single(top.Clients).Name);
        var serving = Assert.Single(top.Nodes, node => node.Rates.Operations > 0).Node;
        Assert.Equal(1, Assert.Single(top.LargestPrefixes).Keys);

        var idle = serving % 3 + 1;
        await nodes.EndAsync(idle);
        top = await client.Cluster.Diagnostics.TopAsync(All);
        Assert.Equal((idle, "default a/1"), (Assert.Single(top.Missing).Node, NameOf(Assert.Single(top.Keys).Key)));
        Assert.Equal(idle, Assert.Single((await client.Cluster.Diagnostics.SlowAsync()).Missing).Node);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Waits_for_named_locks_and_turns_count_as_lock_waits()
    {
        await using var nodes = await SomeNodes.StartAsync(1, replicas: 1);
        await using var client = await SingleNode.ConnectAsync(nodes.Endpoints);
        using var channel = GrpcChannel.ForAddress(nodes.Endpoints[0]);
        var (kv, etcd) = (new Kv.KvClient(channel), new Etcd3.Locking.Lock.LockClient(channel));

        var held = await client.Locks.AcquireAsync("job");
        var waiting = client.Locks.AcquireAsync("job");
        await Patiently.UntilAsync(async () => (await client.Locks.DescribeAsync("job")).Waiting.Count > 0, "queued");
        await held.DisposeAsync();
        await (await waiting).DisposeAsync();

        var request = new Etcd3.Locking.LockRequest { Name = ByteString.CopyFromUtf8("mutex") };
        var first = await etcd.LockAsync(request);
        var second = etcd.LockAsync(request);
        await Patiently.UntilAsync(async () => await client.Keyspace("etcd").CountAsync("mutex/") == 2, "queued");
        await etcd.UnlockAsync(new Etcd3.Locking.UnlockRequest { Key = first.Key });
        await second;

        var turn = new TakeTurnRequest { Key = ByteString.CopyFromUtf8("a/turn") };
        using (var holder = kv.TakeTurn(turn))
        {
            await holder.ResponseStream.MoveNext(CancellationToken.None);
            using var next = kv.TakeTurn(turn);
            await next.ResponseStream.MoveNext(CancellationToken.None);
        }

        await Patiently.UntilAsync(async () => (await client.Cluster.Diagnostics.TopAsync(All)).ContendedKeys
            .Select(row => NameOf(row.Key)).Order().SequenceEqual(["default a/turn", "etcd mutex/", "system lock/job"]),
            "all three waits are counted");
    }

    internal static string NameOf(KvReportedKey key) =>
        $"{key.Keyspace} {key.Key?.ToString() ?? "hidden"}{(key.IsTruncated ? "…" : "")}";

    private static GrpcChannel ChannelFrom(IPAddress source, string endpoint) => GrpcChannel.ForAddress(endpoint, new()
    {
        DisposeHttpClient = true,
        HttpHandler = new SocketsHttpHandler
        {
            UseProxy = false,
            ConnectCallback = async (context, token) =>
            {
                var socket = new Socket(source.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
                socket.Bind(new IPEndPoint(source, 0));
                await socket.ConnectAsync(IPAddress.Loopback, context.DnsEndPoint.Port, token);
                return new NetworkStream(socket, ownsSocket: true);
            },
        },
    });
}
