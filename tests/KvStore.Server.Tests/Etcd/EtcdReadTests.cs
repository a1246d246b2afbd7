using System.Text.Json.Nodes;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Client;
using KvStore.Etcd.Translation;
using KvStore.Etcd.V3;
using KvStore.Server.Tests.Etcd.Data;

namespace KvStore.Server.Tests.Etcd;

public sealed class EtcdReadTests
{
    private static readonly RangeRequest All = new() { Key = Bytes("a"), RangeEnd = Bytes("z") };

    /// <summary>Only one of the two nodes has a replica of the keyspace.</summary>
    [Fact]
    public async Task The_parts_of_a_streamed_range_add_up_to_the_range_on_every_node()
    {
        await using var cluster = await SomeNodes.StartAsync(count: 2, replicas: 1);
        foreach (var endpoint in cluster.Endpoints)
        {
            using var channel = GrpcChannel.ForAddress(endpoint);
            var keys = new KV.KVClient(channel);
            foreach (var key in "abcde")
                await keys.PutAsync(new() { Key = Bytes($"{key}"), Value = ByteString.CopyFrom(new byte[700_000]) });
            foreach (var request in (RangeRequest[])[All, new(All) { Limit = 4 }, new() { Key = All.Key }])
            {
                using var call = keys.RangeStream(request);
                var parts = await call.ResponseStream.ReadAllAsync().Select(part => part.RangeResponse).ToListAsync();
                Assert.Equal(request.RangeEnd.IsEmpty, parts.Count == 1);
                Assert.All(parts[..^1], part => Assert.Equal((null, 0, false), (part.Header, part.Count, part.More)));
                var whole = await keys.RangeAsync(request);
                Assert.Equal(whole.Kvs, parts.SelectMany(part => part.Kvs));
                Assert.Equal((whole.Header.Revision, whole.Count, whole.More),
                    (parts[^1].Header.Revision, parts[^1].Count, parts[^1].More));
            }
        }
    }

    [Fact]
    public void A_list_without_a_limit_requests_the_count_that_predicts_its_size() =>
        Assert.True(RangeTranslation.ToScan(All, "etcd").TotalCount);

    /// <summary>The list has two pages, of which the first is packed. One node relays it.</summary>
    [Fact]
    [Trait("Category", "Long")]
    public async Task A_packed_list_is_complete_in_gRPC_and_JSON_on_every_node()
    {
        await using var cluster = await SomeNodes.StartAsync(count: 2, replicas: 1);
        await using var client = KvClient.Create(cluster.Endpoints, new() { Timeout = Patiently.Limit });
        var names = Enumerable.Range(0, 15_001).Select(i => $"k{i:D5}").ToList();
        await client.Keyspace("etcd").LoadAsync([.. names.Select(name => new KvLoadEntry(name, new byte[450]))]);
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        foreach (var endpoint in cluster.Endpoints)
        {
            using var channel = GrpcChannel.ForAddress(endpoint, new() { MaxReceiveMessageSize = null });
            var list = await new KV.KVClient(channel).RangeAsync(new(All) { Limit = 15_000 });
            Assert.Equal(names[..^1], list.Kvs.Select(entry => entry.Key.ToStringUtf8()));
            Assert.Equal((15_001, true), (list.Count, list.More));

            using var stream = new KV.KVClient(channel).RangeStream(new(All) { Limit = 15_000, KeysOnly = true });
            Assert.Equal([8_000, 7_000],
                await stream.ResponseStream.ReadAllAsync().Select(part => part.RangeResponse.Kvs.Count).ToListAsync());

            using var body = new StringContent("""{"key":"YQ==","range_end":"eg==","limit":15000}""");
            using var response = await http.PostAsync(new Uri(new Uri(endpoint), "/v3/kv/range"), body);
            var json = JsonNode.Parse(await response.Content.ReadAsStringAsync())!.AsObject();
            Assert.Equal(["header", "kvs", "more", "count"], json.Select(member => member.Key));
            Assert.Equal(list.Kvs.Select(entry => entry.Key.ToBase64()),
                json["kvs"]!.AsArray().Select(entry => (string?)entry!["key"]));
        }
    }

    [Fact]
    public async Task A_serializable_transaction_that_only_reads_needs_no_quorum()
    {
        await using var cluster = await SomeNodes.StartAsync(count: 2, replicas: 2);
        using var channel = GrpcChannel.ForAddress(cluster.Endpoints[0]);
        var keys = new KV.KVClient(channel);
        await keys.PutAsync(new() { Key = Bytes("b") });
        var stored = await keys.RangeAsync(All);
        await cluster.EndAsync(2);

        var response = await keys.TxnAsync(new()
        {
            Compare = { new Compare { Key = Bytes("b"), Target = Compare.Types.CompareTarget.Version, Version = 1 } },
            Success = { new RequestOp { RequestRange = new(All) { Serializable = true } } },
        });
        Assert.Equal(stored.Kvs, Assert.Single(response.Responses).ResponseRange.Kvs);
    }

    /// <summary>One node leads, one follows, and the third has no replica.</summary>
    [Fact]
    [Trait("Category", "Long")]
    public async Task No_answer_is_older_than_a_change_that_the_node_has_acknowledged()
    {
        await using var cluster = await SomeNodes.StartAsync(count: 3, replicas: 2,
            options => options with { ElectionTimeoutMinMilliseconds = 3000, ElectionTimeoutMaxMilliseconds = 4000 });
        var local = new RangeRequest(All) { Serializable = true };
        foreach (var endpoint in cluster.Endpoints)
        {
            using var channel = GrpcChannel.ForAddress(endpoint);
            var etcd = new EtcdCaller(channel.CreateCallInvoker());
            await Patiently.UntilAsync(async () => await Record.ExceptionAsync(() => etcd.PutAsync("b")) is null, "put");
            for (var round = 0; round < 10; round++)
            {
                Assert.Equal(await etcd.PutAsync("b"), (await etcd.RangeAsync(local)).Kvs[0].ModRevision);
                Assert.Equal(await etcd.PutAsync("b"), (await etcd.TxnAsync(EtcdCaller.Get(local))).Header.Revision);
                Assert.Equal(await etcd.PutAsync("b"), (await etcd.Maintenance.StatusAsync(new())).Header.Revision);
                var revision = await etcd.PutAsync("b");
                using var parts = etcd.Kv.RangeStream(local);
                var part = await parts.ResponseStream.ReadAllAsync().SingleAsync();
                Assert.Equal(revision, part.RangeResponse.Header.Revision);
                await etcd.CompactAsync(revision);
                await EtcdCaller.FailsAsync(StatusCode.OutOfRange, "mvcc: required revision has been compacted",
                    etcd.RangeAsync(new(local) { Revision = revision - 1 }));
            }
            await etcd.DeleteAsync(new() { Key = Bytes("b") });
        }

        // A migration restarts the revisions, so the nodes must forget those that they have acknowledged.
        await using var client = await SingleNode.ConnectAsync(cluster.Endpoints);
        var migrations = client.Cluster.Migrations;
        await migrations.AbandonAsync(await migrations.BeginAsync("etcd", "source", baseRevision: 1));
        foreach (var endpoint in cluster.Endpoints)
        {
            using var channel = GrpcChannel.ForAddress(endpoint);
            var etcd = new EtcdCaller(channel.CreateCallInvoker());
            Assert.Equal(1, (await etcd.RangeAsync(All)).Header.Revision);
            Assert.Equal(1, (await etcd.Maintenance.StatusAsync(new())).Header.Revision);
        }
    }

    private static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);
}
