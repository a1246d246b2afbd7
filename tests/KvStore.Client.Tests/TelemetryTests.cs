using System.Diagnostics;
using OpenTelemetry;
using OpenTelemetry.Metrics;
using OpenTelemetry.Trace;

namespace KvStore.Client.Tests;

/// <summary>
/// Tests what the OpenTelemetry SDK exports for a client's calls. The listeners observe every client in the process, so
/// these tests run alone.
/// </summary>
[Collection(nameof(TelemetryTests))]
[CollectionDefinition(nameof(TelemetryTests), DisableParallelization = true)]
public sealed class TelemetryTests : IDisposable
{
    private readonly List<Activity> _spans = [];
    private readonly List<MetricSnapshot> _metrics = [];
    private readonly TracerProvider _tracing;
    private readonly MeterProvider _metering;
    private readonly string _key = $"k{Guid.NewGuid():N}";
    private readonly ActivitySource _test = new("KvStore.Client.Tests");

    public TelemetryTests()
    {
        _tracing =
            Sdk.CreateTracerProviderBuilder().AddSource("KvStore.Client", _test.Name).AddInMemoryExporter(_spans)
                .Build();
        _metering = Sdk.CreateMeterProviderBuilder().AddMeter("KvStore.Client").AddInMemoryExporter(_metrics).Build();
    }

    public void Dispose()
    {
        _tracing.Dispose();
        _metering.Dispose();
        _test.Dispose();
    }

    [Theory]
    [InlineData(KvTransport.Session)]
    [InlineData(KvTransport.Unary)]
    public async Task A_put_is_one_span_below_the_callers_and_one_duration(KvTransport transport)
    {
        await using var cluster = await FakeCluster.StartAsync(nodes: 1);
        await using var client = await cluster.ConnectAsync(transport);
        var span = await OnlySpanOfAsync(async () => await client.PutAsync(_key, "secret"));
        Assert.Equal(("put default", ActivityKind.Client, ActivityStatusCode.Unset),
            (span.DisplayName, span.Kind, span.Status));
        var (host, port) = (cluster.Addresses[1].Split(':')[0],
            int.Parse(cluster.Addresses[1].Split(':')[1], System.Globalization.CultureInfo.InvariantCulture));
        Assert.Equal(
            [("db.namespace", "default"), ("db.operation.name", "put"), ("db.system.name", "kvstore"),
                ("server.address", host), ("server.port", (object)port)],
            span.TagObjects.Select(tag => (tag.Key, tag.Value!)).OrderBy(tag => tag.Key, StringComparer.Ordinal));
        Assert.Equal("attempt", Assert.Single(span.Events).Name);
        _metering.ForceFlush();
        var duration = Assert.Single(_metrics, metric => metric.Name == "db.client.operation.duration");
        Assert.Equal((MetricType.Histogram, "s"), (duration.MetricType, duration.Unit));
        Assert.Contains(duration.MetricPoints, point => point.GetHistogramCount() > 0);
        Assert.Contains(span.Id, cluster.Node(1).TraceParents);
    }

    [Fact]
    public async Task Attempts_are_events_and_errors_have_their_type()
    {
        await using var cluster = await FakeCluster.StartAsync(nodes: 1);
        await using var client = await cluster.ConnectAsync(KvTransport.Session);
        await client.PutAsync(_key, "no number");
        cluster.Node(1).Next(Fate.BreakAfterApply);
        var span =
            await OnlySpanOfAsync(
                () => Assert.ThrowsAsync<KvPreconditionFailedException>(async () => await client.IncrementAsync(_key)));
        Assert.Equal(["attempt", "attempt failed", "attempt"], span.Events.Select(happened => happened.Name).Take(3));
        Assert.Equal((ActivityStatusCode.Error, "KvStore.Client.KvPreconditionFailedException"),
            (span.Status, span.GetTagItem("error.type")));
        Assert.DoesNotContain(span.TagObjects.Concat(span.Events.SelectMany(happened => happened.Tags)),
            tag => $"{tag.Value}".Contains(_key, StringComparison.Ordinal));
    }

    [Fact]
    public async Task Keys_and_values_are_shown_on_request()
    {
        await using var cluster = await FakeCluster.StartAsync(nodes: 1);
        await using var client =
            await cluster.ConnectAsync(KvTransport.Session,
                options => options.TraceContent = KvTraceContent.KeysAndValues);
        var span = await OnlySpanOfAsync(async () => await client.PutAsync(_key, "secret"));
        Assert.Equal((_key, "secret"), (span.GetTagItem("kvstore.key"), span.GetTagItem("kvstore.value")));
    }

    [Fact]
    public async Task A_call_that_its_caller_gave_up_is_cancelled_not_failed()
    {
        await using var cluster = await FakeCluster.StartAsync(nodes: 1);
        await using var client = await cluster.ConnectAsync(KvTransport.Session);
        using var giveUp = new CancellationTokenSource();
        cluster.Node(1).Next(Fate.Silence);
        var span = await OnlySpanOfAsync(async () =>
        {
            var call = client.PutAsync(_key, "1", giveUp.Token);
            await giveUp.CancelAsync();
            await Assert.ThrowsAsync<OperationCanceledException>(async () => await call);
        });
        Assert.Equal((ActivityStatusCode.Unset, "cancelled"), (span.Status, span.GetTagItem("error.type")));
    }

    /// <summary>Returns the only span that the call creates under the test's parent span.</summary>
    private async Task<Activity> OnlySpanOfAsync(Func<Task> call)
    {
        Activity parent;
        using (parent = _test.StartActivity("test")!)
        {
            await call();
            Assert.Same(parent, Activity.Current);
        }
        return Assert.Single(_spans.ToArray(), span => span.ParentSpanId == parent.SpanId);
    }
}
