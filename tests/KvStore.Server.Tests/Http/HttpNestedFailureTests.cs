using System.Text;
using Grpc.Core;
using KvStore.Node;
using KvStore.Protocol.V1;
using KvStore.Server.Methods;
using KvStore.Server.Pipeline;
using KvStore.Server.Requests;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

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

    private NestedCalls Calls => _node.Server.ClientApi!.Nested;

    public Task InitializeAsync() => _node.InitializeAsync();

    public Task DisposeAsync() => _node.DisposeAsync();

    [Fact]
    public async Task Taking_a_job_survives_a_failover_that_loses_the_result_of_its_start()
    {
        (await Api.PostAsync("queues/q/jobs", "job")).Expect(200);
        var losses = 0;
        var method = MethodTable.Of<TransactionRequest, TransactionResponse>();
        var commit = Calls.Find<TransactionRequest, TransactionResponse>(method);
        Calls.Add<TransactionRequest, TransactionResponse>(method, async call =>
        {
            var response = await commit(call);
            return call.Request!.Success is [{ Transaction: not null }] && Interlocked.Exchange(ref losses, 1) == 0
                ? throw Errors.ToRpc(new(NodeErrorCode.Unavailable, "the leader changed") { OutcomeUnknown = true })
                : response;
        });

        var job = (await Api.PostAsync("queues/q/take", """{"ttlMs":600000}""")).Expect(200);

        Assert.Equal((1, "1"), (losses, job["attempt"]));
    }

    [Theory]
    [InlineData("queues")]
    [InlineData("schedulers")]
    public async Task A_worker_that_disconnects_during_a_take_leaves_no_lease_and_uses_no_attempt(string kind)
    {
        const string Take = """{"ttlMs":600000}""";
        (await Api.SendAsync("PUT", $"{kind}/q/jobs/a", """{"atMs":1}""")).Expect(200);
        using var connection = new CancellationTokenSource();
        var method = MethodTable.Of<LeaseGrantRequest, LeaseGrantResponse>();
        var grant = Calls.Find<LeaseGrantRequest, LeaseGrantResponse>(method);
        Calls.Add<LeaseGrantRequest, LeaseGrantResponse>(method, call =>
        {
            connection.Cancel();
            return grant(call);
        });
        var http = new DefaultHttpContext { RequestAborted = connection.Token };
        http.Features.GetRequiredFeature<IHttpRequestFeature>().RawTarget = $"/v1/keyspaces/default/{kind}/q/take";
        (http.Request.Method, http.Request.Host, http.Request.ContentLength) = ("POST", new("localhost"), Take.Length);
        http.Request.Body = new MemoryStream(Encoding.UTF8.GetBytes(Take));

        await _node.Server.ClientApi!.ServeHttpApi(_ => Task.CompletedTask)(http);

        Assert.True(connection.IsCancellationRequested);
        using var client = await _node.ConnectAsync();
        Assert.Empty(await client.Leases.ListAsync().ToListAsync());
        Assert.Equal("1", (await Api.PostAsync($"{kind}/q/take", Take)).Expect(200)["attempt"]);
    }

    [Fact]
    public async Task Waiting_for_a_job_scans_each_list_once()
    {
        var (method, scans) = (MethodTable.Of<ScanRequest, ScanResponse>(), 0);
        var scan = Calls.Find<ScanRequest, ScanResponse>(method);
        Calls.Add<ScanRequest, ScanResponse>(method, call =>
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
        Calls.Add<ScanRequest, ScanResponse>(MethodTable.Of<ScanRequest, ScanResponse>(),
            _ => throw new RpcException(new(StatusCode.Unimplemented, "broken")));

        Assert.Equal("scan: this node: Unimplemented: broken", (await Api.GetAsync("queues/q"))["detail"]);
    }
}
