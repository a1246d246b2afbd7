using System.Collections.Concurrent;
using System.Diagnostics;
using System.Diagnostics.Metrics;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Protocol.V1;
using KvStore.Protocol.V1.Locking;
using Lock = KvStore.Protocol.V1.Locking.Lock;

namespace KvStore.Server.Tests.EndToEnd;

/// <summary>
/// Covers what a node reports to OpenTelemetry. Other nodes run in this process too, so each test identifies its data
/// by its own trace, keyspaces and errors.
/// </summary>
public sealed class TelemetryTests : IClassFixture<SingleNode>, IDisposable
{
    private const string Secret = "nobody-else-reads-this";
    private readonly ActivityTraceId _trace = ActivityTraceId.CreateRandom();
    private readonly ConcurrentQueue<Activity> _spans = new();
    private readonly ActivityListener _listener;
    private readonly GrpcChannel _channel;

    public TelemetryTests(SingleNode node)
    {
        _channel = GrpcChannel.ForAddress(node.Endpoint);
        _listener = new ActivityListener
        {
            ShouldListenTo = source => source.Name == "KvStore.Server",
            Sample = (ref ActivityCreationOptions<ActivityContext> options) => options.Parent.TraceId == _trace
                ? ActivitySamplingResult.AllDataAndRecorded : ActivitySamplingResult.None,
            ActivityStopped = span =>
            {
                if (span.TraceId == _trace) _spans.Enqueue(span);
            },
        };
        ActivitySource.AddActivityListener(_listener);
    }

    public void Dispose()
    {
        _listener.Dispose();
        _channel.Dispose();
    }

    [Fact]
    public async Task A_unary_call_is_a_child_of_its_callers_span_without_key_and_value()
    {
        var caller = ActivitySpanId.CreateRandom();
        var put = new PutRequest { Key = ByteString.CopyFromUtf8(Secret), Value = ByteString.CopyFromUtf8(Secret) };
        await new Kv.KvClient(_channel).PutAsync(put, new Metadata { { "traceparent", Parent(caller) } });

        var span = await SpanOfAsync(caller);
        Assert.Equal(("put default", ActivityKind.Server, ActivityStatusCode.Unset),
            (span.DisplayName, span.Kind, span.Status));
        Assert.Equal(("kvstore", "put", "default"),
            (span.GetTagItem("db.system.name"), span.GetTagItem("db.operation.name"), span.GetTagItem("db.namespace")));
        Assert.DoesNotContain(span.TagObjects, tag => $"{tag.Value}".Contains(Secret, StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_call_that_fails_says_with_what()
    {
        var caller = ActivitySpanId.CreateRandom();
        await Assert.ThrowsAsync<RpcException>(
            () => new Kv.KvClient(_channel).GetAsync(new GetRequest(),
                new Metadata { { "traceparent", Parent(caller) } }).ResponseAsync);
        var span = await SpanOfAsync(caller);
        Assert.Equal((ActivityStatusCode.Error, "INVALID_ARGUMENT"), (span.Status, span.GetTagItem("error.type")));
    }

    [Fact]
    public async Task A_call_that_its_caller_gives_up_is_cancelled_and_no_failure()
    {
        var locks = new Lock.LockClient(_channel);
        var name = $"telemetry-{_trace}";
        var first = new AcquireLockRequest { Name = name, Lease = await LeaseNearAsync(name) };
        Assert.True((await locks.AcquireAsync(first)).Acquired);
        var caller = ActivitySpanId.CreateRandom();
        using var cancel = new CancellationTokenSource();
        var headers = new Metadata { { "traceparent", Parent(caller) } };
        var claim = new AcquireLockRequest { Name = name, Lease = await LeaseNearAsync(name), WaitMs = 60_000 };
        var call = locks.AcquireAsync(claim, new CallOptions(headers, cancellationToken: cancel.Token)).ResponseAsync;
        var question = new DescribeLockRequest { Name = name, WaitingLimit = 1 };
        await Patiently.UntilAsync(() => locks.Describe(question).WaitingCount == 1, "it waits");
        await cancel.CancelAsync();
        await Assert.ThrowsAsync<RpcException>(() => call);
        var span = await SpanOfAsync(caller);
        Assert.Equal((ActivityStatusCode.Unset, "cancelled"), (span.Status, span.GetTagItem("error.type")));
    }

    private async Task<ulong> LeaseNearAsync(string name)
    {
        var near = ByteString.CopyFromUtf8($"lock/{name}");
        var request = new LeaseGrantRequest { TtlMs = 600_000, Keyspace = "system", NearKey = near };
        return (await new Lease.LeaseClient(_channel).GrantAsync(request)).Lease;
    }

    [Fact]
    public async Task Each_operation_of_a_session_is_a_child_of_its_own_callers_span()
    {
        var map = await new Cluster.ClusterClient(_channel).GetMapAsync(new GetMapRequest());
        var range = map.Ranges.First(found => found.Keyspace == "default" && found.Start.IsEmpty);
        var key = ByteString.CopyFromUtf8("a");
        Operation[] operations =
        [
            new Operation { Id = 1, Put = new PutRequest { Key = key, Value = key } },
            new Operation { Id = 2, Increment = new IncrementRequest { Key = key, Delta = 1 } },
            new Operation { Id = 3, Get = new GetRequest { Key = key } },
            new Operation { Id = 4, Get = new GetRequest { Key = key, Revision = ulong.MaxValue } },
        ];
        var callers = operations.ToDictionary(operation => operation.Id, _ => ActivitySpanId.CreateRandom());
        var route = new Route { RangeId = range.RangeId, Epoch = range.Epoch };
        using var session = new Kv.KvClient(_channel).Session();
        await session.RequestStream.WriteAsync(new SessionRequest
        {
            Batches =
            {
                new Batch { Route = route, Operations = { operations[..2] } },
                new Batch { Route = route, Operations = { operations[2] } },
                new Batch { Route = route, Operations = { operations[3] } },
            },
            Traces =
            {
                callers.Select(caller => new OperationTrace { Id = caller.Key, Traceparent = Parent(caller.Value) }),
            },
        });

        Assert.Equal(("put default", null), Told(await SpanOfAsync(callers[1])));
        Assert.Equal(("increment default", "FAILED_PRECONDITION"), Told(await SpanOfAsync(callers[2])));
        Assert.Equal(("get default", null), Told(await SpanOfAsync(callers[3])));
        Assert.Equal(("get default", "FUTURE_REVISION"), Told(await SpanOfAsync(callers[4])));

        static (string Name, object? Error) Told(Activity span) => (span.DisplayName, span.GetTagItem("error.type"));
    }

    [Fact]
    public async Task Durations_are_measured_by_operation_and_keyspace()
    {
        var measured = new TaskCompletionSource<double>(TaskCreationOptions.RunContinuationsAsynchronously);
        using var listener = new MeterListener
        {
            InstrumentPublished = (instrument, listener) =>
            {
                if (instrument is { Meter.Name: "KvStore.Server", Name: "db.server.operation.duration", Unit: "s" })
                    listener.EnableMeasurementEvents(instrument);
            },
        };
        listener.SetMeasurementEventCallback<double>((_, seconds, tags, _) =>
        {
            var told = new Dictionary<string, object?>(tags.ToArray());
            if (told["db.operation.name"] is "scan" && told.GetValueOrDefault("db.namespace") is "system"
                && told["db.system.name"] is "kvstore")
                measured.TrySetResult(seconds);
        });
        listener.Start();
        await new Kv.KvClient(_channel).ScanAsync(new ScanRequest { Keyspace = "system" });
        Assert.InRange(await measured.Task.WaitAsync(Patiently.Limit), 0, Patiently.Limit.TotalSeconds);
    }

    private string Parent(ActivitySpanId span) => $"00-{_trace}-{span}-01";

    /// <summary>
    /// Returns the server's span, whose parent is <paramref name="caller"/>. The method waits for that span, because
    /// the span may end after the client has received the response.
    /// </summary>
    private async Task<Activity> SpanOfAsync(ActivitySpanId caller)
    {
        await Patiently.UntilAsync(() => _spans.Any(span => span.ParentSpanId == caller), "the span has ended");
        return _spans.Single(span => span.ParentSpanId == caller);
    }
}
