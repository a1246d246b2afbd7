using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Etcd.V3;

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

    private static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);
}
