using System.Diagnostics;
using System.Text;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Protocol.V1;
using KvStore.Server.Requests;
using KvStore.Server.Tests.Http;

namespace KvStore.Server.Tests.Pipeline;

/// <summary>
/// Makes the tracing of one request throw, in each transport. Other nodes run in this process too, so only the spans of
/// this test's trace or keyspace fail.
/// </summary>
public sealed class InternalErrorTests : IClassFixture<ReportingNode>, IDisposable
{
    private static readonly ByteString Key = ByteString.CopyFromUtf8("key");

    private readonly string _keyspace = $"broken-{Guid.NewGuid():N}";
    private readonly ActivityTraceId _trace = ActivityTraceId.CreateRandom();
    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false }) { Timeout = Patiently.Limit };
    private readonly ReportingNode _node;
    private readonly GrpcChannel _channel;
    private readonly ActivityListener _listener;
    private bool _failsAtStart = true;

    public InternalErrorTests(ReportingNode node)
    {
        (_node, _channel) = (node, GrpcChannel.ForAddress(node.Home.Endpoint));
        _listener = new ActivityListener
        {
            ShouldListenTo = source => source.Name == "KvStore.Server",
            Sample = (ref ActivityCreationOptions<ActivityContext> span) =>
                span.Parent.TraceId != _trace && !span.Name.EndsWith(_keyspace, StringComparison.Ordinal)
                    ? ActivitySamplingResult.None
                    : _failsAtStart ? throw new InjectedException() : ActivitySamplingResult.AllData,
            ActivityStopped = span =>
            {
                if (span.TraceId == _trace) throw new InjectedException();
            },
        };
        ActivitySource.AddActivityListener(_listener);
    }

    private string Parent => $"00-{_trace}-{ActivitySpanId.CreateRandom()}-01";

    public void Dispose()
    {
        _listener.Dispose();
        _channel.Dispose();
        _http.Dispose();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_grpc_call_fails_with_an_unknown_outcome_only_if_it_writes(bool writes)
    {
        var (kv, headers) = (new Kv.KvClient(_channel), new Metadata { { "traceparent", Parent } });
        var failure = await Assert.ThrowsAsync<RpcException>(() => writes
            ? kv.PutAsync(new() { Key = Key }, headers).ResponseAsync
            : kv.GetAsync(new() { Key = Key }, headers).ResponseAsync);
        Assert.Equal(StatusCode.Internal, failure.StatusCode);
        _node.AssertInternal(Errors.Of(failure), outcomeUnknown: writes);
    }

    [Fact]
    public async Task A_call_in_a_peer_frame_is_answered()
    {
        var reply = await FrameCall.MakeAsync(_node.Home.Server, certificate: null, "", "Put",
            new PutRequest { Keyspace = _keyspace, Key = Key });
        Assert.Equal((uint)StatusCode.Internal, reply.Status);
        _node.AssertInternal(Error.Parser.ParseFrom(reply.Error), outcomeUnknown: true);
    }

    [Fact]
    public async Task An_http_request_gets_a_problem_and_the_metric_counts_it()
    {
        var response = await new ApiClient(_http, _node.Home.Endpoint, _keyspace).SendAsync("PUT", "keys/a", "1");
        Assert.Equal("true", response.Expect(500, "INTERNAL_ERROR")["outcomeUnknown"]);
        _node.AssertReported();
        Assert.Contains($"kvstore_internal_errors_total {_node.Failures.Count}\n",
            await _http.GetStringAsync($"http://{_node.Home.Options.HttpAddress}/metrics"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_etcd_call_fails_through_grpc_and_through_the_gateway()
    {
        var failure = await Assert.ThrowsAsync<RpcException>(() => new KvStore.Etcd.V3.KV.KVClient(_channel)
            .PutAsync(new() { Key = Key }, new Metadata { { "traceparent", Parent } }).ResponseAsync);
        Assert.StartsWith("etcdserver: ", failure.Status.Detail, StringComparison.Ordinal);
        _node.AssertInternal(Errors.Of(failure), outcomeUnknown: true);

        _http.DefaultRequestHeaders.Add("traceparent", Parent);
        await AssertInternalAsync($"{_node.Home.Endpoint}/v3/kv/put", """{"key":"YQ=="}""");
    }

    [Fact]
    public Task A_nested_call_of_the_console_fails() => AssertInternalAsync(
        $"http://{_node.Home.Options.HttpAddress}/console/api/query-index",
        $$"""{"keyspace":"{{_keyspace}}","name":"index"}""");

    [Theory]
    [InlineData(true, true)]
    [InlineData(true, false)]
    [InlineData(false, true)]
    [InlineData(false, false)]
    public async Task A_batch_of_a_session_fails_alone_and_the_session_drains(bool writes, bool failsAtStart)
    {
        _failsAtStart = failsAtStart;
        var route = _node.Route;
        using var session = new Kv.KvClient(_channel).Session(deadline: DateTime.UtcNow + Patiently.Limit);
        await session.RequestStream.WriteAsync(new SessionRequest
        {
            Batches = { BatchOf(1), BatchOf(2) }, Traces = { new OperationTrace { Id = 1, Traceparent = Parent } },
        });
        await session.RequestStream.CompleteAsync();
        var results = await session.ResponseStream.ReadAllAsync().SelectMany(response => response.Results)
            .ToDictionaryAsync(result => result.Id);

        Assert.Null(results[2].Error);
        if (failsAtStart || !writes) _node.AssertInternal(results[1].Error, outcomeUnknown: writes);
        else
        {
            // The span ends on the apply worker, when the write has its result.
            Assert.NotNull(results[1].Put);
            _node.AssertReported();
        }

        Batch BatchOf(ulong id) => new()
        {
            Route = new Route { RangeId = route.Range.Value, Epoch = route.Epoch },
            Operations = { writes ? new Operation { Id = id, Put = new() { Key = Key } }
                : new Operation { Id = id, Get = new() { Key = Key } } },
        };
    }

    private async Task AssertInternalAsync(string url, string json)
    {
        using var body = new StringContent(json, Encoding.UTF8, "application/json");
        using var response = await _http.PostAsync(url, body);
        Assert.Contains("internal error", await response.Content.ReadAsStringAsync(), StringComparison.Ordinal);
        Assert.Equal(500, (int)response.StatusCode);
        _node.AssertReported();
    }
}
