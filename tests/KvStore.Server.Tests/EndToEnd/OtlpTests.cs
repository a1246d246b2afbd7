using System.Net;
using Google.Protobuf;
using KvStore.Node.Measures;
using KvStore.Server.Metrics;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.Server.Tests.EndToEnd;

/// <summary>Metrics that a node exports to a configured OTLP receiver.</summary>
public sealed class OtlpTests : IAsyncLifetime
{
    // Field numbers of the OTLP message Metric.
    private const int Gauge = 5, Sum = 7, Histogram = 9;
    private readonly SingleNode _node = new();
    private readonly HttpListener _receiver = new();

    public Task InitializeAsync()
    {
        _receiver.Prefixes.Add($"http://{_node.SpareAddress}/");
        _receiver.Start();
        _node.Options = _node.Options with
        {
            OtlpEndpoint = $"http://{_node.SpareAddress}", OtlpHeaders = "X-Scope-OrgID=shop",
        };
        return Task.CompletedTask;
    }

    public async Task DisposeAsync()
    {
        await _node.DisposeAsync();
        _receiver.Close();
    }

    [Fact]
    public async Task A_node_exports_its_metrics_with_headers_a_unique_instance_and_no_empty_metric()
    {
        await _node.InitializeAsync();
        var export = await ReceiveAsync();
        var attributes = Fields(Fields(export, 1).Single(), 1).ToDictionary(
            pair => Fields(pair, 1).Single().ToStringUtf8(),
            pair => Fields(Fields(pair, 2).Single(), 1).Single().ToStringUtf8());
        Assert.Equal("kvstore", attributes["service.name"]);
        Assert.Matches("^1-[0-9a-f]{16}$", attributes["service.instance.id"]);
        var metrics = Metrics(export);
        Assert.Single(Points(metrics["kvstore_build_info"], Gauge));
        Assert.Single(Points(metrics["process_cpu_seconds_total"], Sum));
        Assert.All(metrics.Values, metric => Assert.NotEmpty(Points(metric, Gauge, Sum, Histogram)));
    }

    [Fact]
    public async Task Histograms_keep_their_counts_and_sum_and_a_series_that_has_ended_is_not_exported()
    {
        var durations = new DurationHistogram();
        durations.Add(TimeSpan.FromMilliseconds(3), times: 5);
        durations.Add(TimeSpan.FromSeconds(30));
        MetricSeries[] series = [new([new("group", 1)], 1), new([new("group", 2)], 1)];
        await using var sender = new OtlpSender(_node.Options, "test",
            () => [new("leader", "", MetricKind.Gauge, series),
                new("seconds", "", MetricKind.Histogram, [new([], 0, durations)])],
            TimeSpan.Zero, NullLogger.Instance);
        var first = Metrics(await ReceiveAsync(beforeResponse: () =>
        {
            series = series[..1];
            durations.Add(TimeSpan.FromMilliseconds(100), times: 2);
        }));
        Assert.Equal(2, Points(first["leader"], Gauge).Count);
        var second = Metrics(await ReceiveAsync());
        Assert.Single(Points(second["leader"], Gauge));
        var point = Points(second["seconds"], Histogram).Single();
        Assert.Equal(durations.Sum.TotalSeconds, BitConverter.ToDouble(Fields(point, 5).Single().Span), 1e-6);
        Assert.Equal(durations.Read(),
            Fields(point, 6).SelectMany(counts => counts).Chunk(8).Select(count => BitConverter.ToInt64(count)));
    }

    /// <returns>The ResourceMetrics of the next export.</returns>
    private async Task<ByteString> ReceiveAsync(Action? beforeResponse = null)
    {
        var call = await _receiver.GetContextAsync().WaitAsync(Patiently.Limit);
        Assert.Equal(("/v1/metrics", "application/x-protobuf", "shop"),
            (call.Request.Url!.AbsolutePath, call.Request.ContentType, call.Request.Headers["X-Scope-OrgID"]));
        var body = await ByteString.FromStreamAsync(call.Request.InputStream);
        beforeResponse?.Invoke();
        call.Response.Close();
        return Fields(body, 1).Single();
    }

    private static Dictionary<string, ByteString> Metrics(ByteString export) =>
        Fields(export, 2).SelectMany(scope => Fields(scope, 2))
            .ToDictionary(metric => Fields(metric, 1).Single().ToStringUtf8());

    private static List<ByteString> Points(ByteString metric, params int[] kinds) =>
        [.. kinds.SelectMany(kind => Fields(metric, kind)).SelectMany(data => Fields(data, 1))];

    /// <summary>The values of a length-delimited or 64-bit field of a protobuf message.</summary>
    private static IEnumerable<ByteString> Fields(ByteString message, int number)
    {
        using var input = message.CreateCodedInput();
        while (input.ReadTag() is not 0 and var tag)
        {
            if (WireFormat.GetTagFieldNumber(tag) != number) input.SkipLastField();
            else if (WireFormat.GetTagWireType(tag) == WireFormat.WireType.Fixed64)
                yield return ByteString.CopyFrom(BitConverter.GetBytes(input.ReadFixed64()));
            else yield return input.ReadBytes();
        }
    }
}
