using Google.Protobuf;
using Grpc.Net.Client;
using KvStore.Protocol.V1;

namespace KvStore.Server.Tests.EndToEnd;

/// <summary>A session whose client reads no responses stalls without affecting other calls.</summary>
public sealed class FullSessionTests(SingleNode node) : IClassFixture<SingleNode>
{
    [Fact]
    public async Task Other_calls_of_the_connection_go_on()
    {
        using var channel = GrpcChannel.ForAddress(node.Endpoint);
        var kv = new Kv.KvClient(channel);
        var key = ByteString.CopyFromUtf8("full");
        await kv.PutAsync(new PutRequest { Key = key, Value = ByteString.CopyFrom(new byte[500_000]) });
        var range =
            (await new Cluster.ClusterClient(channel).GetMapAsync(new GetMapRequest())).Ranges.First(
                r => r.Keyspace == "default" && r.Start.IsEmpty);
        using var session = kv.Session();
        var request = new SessionRequest
        {
            Batches = { new Batch { Route = new Route { RangeId = range.RangeId, Epoch = range.Epoch } } },
        };
        for (ulong id = 1; id <= 2000;
             id++)
            request.Batches[0].Operations.Add(new Operation { Id = id, Get = new GetRequest { Key = key } });

        // Keep sending requests until the node stops reading the session. The test assumes that this has happened when
        // a write is still pending after 100 unary calls.
        for (var written = Task.CompletedTask; written.IsCompleted;)
        {
            written = session.RequestStream.WriteAsync(request);
            for (var i = 0; i < 100 && !written.IsCompleted;
                 i++)
                await kv.GetAsync(new GetRequest { Key = ByteString.CopyFromUtf8("other") },
                    deadline: DateTime.UtcNow + Patiently.Limit);
        }
        await kv.PutAsync(
            new PutRequest { Key = ByteString.CopyFromUtf8("other"), Value = ByteString.CopyFrom(new byte[500_000]) },
            deadline: DateTime.UtcNow + Patiently.Limit);
    }
}
