using Grpc.Core;
using KvStore.Node;
using KvStore.Protocol.V1;
using KvStore.Server.Methods;
using KvStore.Server.Requests;

namespace KvStore.Server.Tests.Http;

/// <summary>
/// Tests failures of the internal calls that an HTTP route makes. Each test has its own node, and replaces one of that
/// node's methods to inject the failure.
/// </summary>
public sealed class HttpNestedFailureTests : IAsyncLifetime
{
    private static readonly HttpClient Plain = new(new SocketsHttpHandler { UseProxy = false });

    private readonly SingleNode _node = new();

    private ApiClient Api => new(Plain, _node.Endpoint);

    public Task InitializeAsync() => _node.InitializeAsync();

    public Task DisposeAsync() => _node.DisposeAsync();

    [Fact]
    public async Task Taking_a_job_survives_a_failover_that_loses_the_result_of_its_start()
    {
        (await Api.PostAsync("queues/q/jobs", "job")).Expect(200);
        var (calls, losses) = (_node.Server.NestedCalls!, 0);
        var method = MethodTable.Of<TransactionRequest, TransactionResponse>();
        var commit = calls.Find<TransactionRequest, TransactionResponse>(method);
        calls.Add<TransactionRequest, TransactionResponse>(method, async call =>
        {
            var response = await commit(call);
            return call.Request!.Success is [{ Transaction: not null }] && Interlocked.Exchange(ref losses, 1) == 0
                ? throw Errors.ToRpc(new(NodeErrorCode.Unavailable, "the leader changed") { OutcomeUnknown = true })
                : response;
        });

        var job = (await Api.PostAsync("queues/q/take", """{"ttlMs":600000}""")).Expect(200);

        Assert.Equal((1, "1"), (losses, job["attempt"]));
    }

    [Fact]
    public async Task Waiting_for_a_job_scans_each_list_once()
    {
        var (calls, method, scans) = (_node.Server.NestedCalls!, MethodTable.Of<ScanRequest, ScanResponse>(), 0);
        var scan = calls.Find<ScanRequest, ScanResponse>(method);
        calls.Add<ScanRequest, ScanResponse>(method, call =>
        {
            Interlocked.Increment(ref scans);
            return scan(call);
        });

        Assert.Equal("false", (await Api.GetAsync("queues/q/wait?waitMs=3000"))["available"]);

        // A watch that starts late causes a second round.
        Assert.InRange(scans, 2, 4);
    }

    [Fact]
    public async Task An_error_names_no_internal_address()
    {
        _node.Server.NestedCalls!.Add<ScanRequest, ScanResponse>(MethodTable.Of<ScanRequest, ScanResponse>(),
            _ => throw new RpcException(new(StatusCode.Unimplemented, "broken")));

        Assert.Equal("scan: this node: Unimplemented: broken", (await Api.GetAsync("queues/q"))["detail"]);
    }
}
