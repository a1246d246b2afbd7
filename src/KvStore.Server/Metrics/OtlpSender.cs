using System.Diagnostics.Metrics;
using KvStore.Node.Measures;
using KvStore.Server.Configuration;
using Microsoft.Extensions.Logging;
using OpenTelemetry;
using OpenTelemetry.Exporter;
using OpenTelemetry.Metrics;
using OpenTelemetry.Resources;

namespace KvStore.Server.Metrics;

/// <summary>Exports the metrics that /metrics serves to an OTLP receiver, over HTTP with protobuf.</summary>
internal sealed class OtlpSender : IAsyncDisposable
{
    private readonly CancellationTokenSource _stopping = new();
    private readonly Func<IReadOnlyList<MetricFamily>> _read;
    private readonly Meter _meter;
    private readonly MeterProvider _provider;
    private readonly Task _exporting;
    private readonly Dictionary<string, Histogram<double>> _histograms = [];
    private readonly Dictionary<DurationHistogram, HistogramReplay> _replays = [];
    private Dictionary<string, MetricFamily> _latest = [];

    /// <param name="options">Supplies the endpoint and the headers.</param>
    /// <param name="instance">The value of service.instance.id, which no other node of any cluster has.</param>
    /// <param name="read">Reads the node's metrics.</param>
    /// <param name="interval">The pause between exports.</param>
    /// <param name="logger">Receives a warning when an export fails.</param>
    public OtlpSender(KvStoreServerOptions options, string instance, Func<IReadOnlyList<MetricFamily>> read,
        TimeSpan interval, ILogger logger)
    {
        _read = read;
        // The SDK selects meters by name, and one process can host several nodes.
        _meter = new Meter($"otlp.kvstore.{instance}");
        var export = new OtlpExporterOptions
        {
            Endpoint = new Uri($"{options.OtlpEndpoint.TrimEnd('/')}/v1/metrics"),
            Protocol = OtlpExportProtocol.HttpProtobuf,
            HttpClientFactory = () =>
                new HttpClient(new OtlpHttpHandler(logger, _stopping.Token)) { Timeout = TimeSpan.FromSeconds(10) },
        };
        if (options.OtlpHeaders.Length > 0) export.Headers = options.OtlpHeaders;
        _provider = Sdk.CreateMeterProviderBuilder()
            .SetResourceBuilder(ResourceBuilder.CreateEmpty().AddService("kvstore", serviceInstanceId: instance))
            .AddMeter(_meter.Name)
            .AddView(instrument => instrument is Histogram<double>
                ? new ExplicitBucketHistogramConfiguration { Boundaries = DurationHistogram.Bounds,
                RecordMinMax = false }
                : null)
            .AddReader(new BaseExportingMetricReader(new OtlpMetricExporter(export)))
            .Build();
        foreach (var family in read()) CreateInstrument(family);
        // An export blocks its thread.
        _exporting = Task.Factory.StartNew(() =>
        {
            do Export();
            while (!_stopping.Token.WaitHandle.WaitOne(interval));
        }, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
    }

    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync().ConfigureAwait(false);
        await _exporting.ConfigureAwait(false);
        _provider.Dispose();
        _meter.Dispose();
        _stopping.Dispose();
    }

    private void CreateInstrument(MetricFamily family)
    {
        var (name, description) = (family.Name, family.Description);
        if (family.Kind == MetricKind.Gauge) _meter.CreateObservableGauge(name, Observe, description: description);
        else if (family.Kind == MetricKind.Counter)
            _meter.CreateObservableCounter(name, Observe, description: description);
        else _histograms.Add(name, _meter.CreateHistogram<double>(name, description: description));

        IEnumerable<Measurement<double>> Observe() => (_latest.GetValueOrDefault(name)?.Series ?? [])
            .Select(series => new Measurement<double>(series.Value, series.Labels));
    }

    private void Export()
    {
        _latest = _read().ToDictionary(family => family.Name);
        foreach (var (name, histogram) in _histograms)
        {
            foreach (var series in _latest[name].Series)
            {
                var durations = series.Durations!;
                if (!_replays.TryGetValue(durations, out var replay))
                    _replays.Add(durations, replay = new HistogramReplay(histogram, series.Labels));
                replay.CatchUp(durations);
            }
        }
        _provider.ForceFlush();
    }
}
