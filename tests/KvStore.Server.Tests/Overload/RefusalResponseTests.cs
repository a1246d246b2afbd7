using System.Net;
using System.Text.Json.Nodes;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Node;
using KvStore.Protocol.V1;
using KvStore.Raft;
using KvStore.Server.Overload;
using KvStore.Server.Requests;

namespace KvStore.Server.Tests.Overload;

/// <summary>Checks the response with which each transport of a real node refuses a call.</summary>
[Trait("Category", "Long")]
public sealed class RefusalResponseTests
{
    private const string EtcdText = "etcdserver: too many requests";

    [Fact]
    public async Task Every_transport_reports_a_refusal()
    {
        await using var node = new SingleNode();
        await node.InitializeAsync();

        var native = await RefusalOfAsync(node, channel => new Kv.KvClient(channel).PutAsync(new()));
        var etcd = await RefusalOfAsync(node, channel => new KvStore.Etcd.V3.KV.KVClient(channel).RangeAsync(new()));
        var route = await RefusalOfAsync(node, HttpMethod.Put, "/v1/keyspaces/default/keys/a");
        var gateway = await RefusalOfAsync(node, HttpMethod.Post, "/v3/kv/put");

        Assert.True(Errors.Of(native)
            is { Code: NodeErrorCode.ResourceExhausted, OutcomeUnknown: false, RetryAfter.Ticks: > 0 });
        Assert.Equal(EtcdText, etcd.Status.Detail);
        Assert.False((bool)route["outcomeUnknown"]!);
        // The refusals of the calls that fill the lane lengthen the hint.
        Assert.InRange((double)route["retryAfterMs"]!, 500, 6000);
        Assert.Equal(EtcdText, (string?)gateway["message"]);
    }

    /// <summary>Queues calls that take 20 s to drain, and then makes the node appear slow.</summary>
    private static void FillLaneOfLoopback(AdmissionController controller)
    {
        var year = TimeSpan.FromDays(365);
        for (var connection = 0; connection < 20_000; connection++)
        {
            _ = controller.WaitAsync(new WaitingCall
            {
                Cost = new(Calls: 64, Units: 1),
                Origin = new("", IPAddress.Loopback),
                Connection = $"{Guid.NewGuid()}",
                Arrival = default(MonotonicTime) + (100 * year),
            });
        }

        new Permit(controller, units: 1, generation: -2, granted: default(MonotonicTime) + -year)
            .Release(WorkOutcome.Served);
    }

    /// <summary>Each call has a new connection, because a refusal moves its connection to another lane.</summary>
    private static async Task<RpcException> RefusalOfAsync<T>(SingleNode node,
        Func<GrpcChannel, AsyncUnaryCall<T>> start)
    {
        FillLaneOfLoopback(node.Server.Admission!);
        using var channel = GrpcChannel.ForAddress(node.Endpoint,
            new() { HttpHandler = new SocketsHttpHandler { UseProxy = false }, DisposeHttpClient = true });
        using var call = start(channel);
        var refusal = await Assert.ThrowsAsync<RpcException>(() => call.ResponseAsync);

        Assert.Equal(StatusCode.ResourceExhausted, refusal.StatusCode);
        // Only a response that consists of its trailers has them among its headers.
        Assert.NotNull((await call.ResponseHeadersAsync).Get(Errors.Trailer));
        return refusal;
    }

    private static async Task<JsonNode> RefusalOfAsync(SingleNode node, HttpMethod method, string path)
    {
        FillLaneOfLoopback(node.Server.Admission!);
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        using var request = new HttpRequestMessage(method, node.Endpoint + path) { Content = new StringContent("{}") };
        using var response = await http.SendAsync(request);

        Assert.Equal(HttpStatusCode.TooManyRequests, response.StatusCode);
        return JsonNode.Parse(await response.Content.ReadAsStringAsync())!;
    }
}
