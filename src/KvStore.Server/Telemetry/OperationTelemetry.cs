using System.Diagnostics;
using System.Diagnostics.Metrics;
using System.Text.Json;
using KvStore.Protocol.V1;

namespace KvStore.Server.Telemetry;

/// <summary>
/// Records one served operation according to OpenTelemetry's database conventions: a span, and a duration in
/// <c>db.server.operation.duration</c>, the server-side counterpart of <c>db.client.operation.duration</c>. Neither
/// contains keys or values. Check <see cref="IsOn"/> first, so that nothing is created without a listener.
/// </summary>
internal readonly struct OperationTelemetry
{
    /// <summary>The name of the activity source and of the meter.</summary>
    public const string Name = "KvStore.Server";

    private const string System = "kvstore";

    /// <summary>The <c>error.type</c> of a call that its caller cancelled. The client uses the same value.</summary>
    private const string Cancelled = "cancelled";

    // These are the bucket boundaries that OpenTelemetry recommends for database operations.
    private static readonly InstrumentAdvice<double> Buckets = new()
    {
        HistogramBucketBoundaries = [0.001, 0.005, 0.01, 0.05, 0.1, 0.5, 1, 5, 10],
    };
    private static readonly ActivitySource Source = new(Name);
    private static readonly Meter Meter = new(Name);
    private static readonly Histogram<double> Duration =
        Meter.CreateHistogram("db.server.operation.duration", "s", "Duration of the operations that the node serves.",
            tags: null, Buckets);

    private readonly string _operation;
    private readonly string _keyspace;
    private readonly Activity? _span;
    private readonly long _begin;

    private OperationTelemetry(string operation, string keyspace, Activity? span) =>
        (_operation, _keyspace, _span, _begin) = (operation, keyspace, span, Ambient.Time.GetTimestamp());

    public static bool IsOn => Source.HasListeners() || Duration.Enabled;

    /// <summary>
    /// Converts a method or operation name to snake case, such as <c>compare_and_swap</c> for CompareAndSwap.
    /// </summary>
    public static string NameOf(string method) => JsonNamingPolicy.SnakeCaseLower.ConvertName(method);

    /// <summary>Starts measuring an operation. Its span becomes the current activity of the calling context.</summary>
    /// <param name="keyspace">The keyspace, or an empty string if the operation has none.</param>
    /// <param name="parent">The caller's span, or the default value if there is none.</param>
    public static OperationTelemetry Begin(string operation, string keyspace, ActivityContext parent)
    {
        var span = Source.HasListeners()
            ? Source.StartActivity(keyspace.Length == 0 ? operation : $"{operation} {keyspace}", ActivityKind.Server,
                parent) : null;
        if (span is { IsAllDataRequested: true })
        {
            span.SetTag("db.system.name", System).SetTag("db.operation.name", operation);
            if (keyspace.Length > 0) span.SetTag("db.namespace", keyspace);
        }

        return new OperationTelemetry(operation, keyspace, span);
    }

    /// <param name="error">The error code, or null if the operation succeeded.</param>
    public void End(ErrorCode? error)
    {
        var status = error is { } code ? JsonNamingPolicy.SnakeCaseUpper.ConvertName(code.ToString()) : null;
        Measure(status);
        if (_span is null) return;
        if (status is not null)
            _span.SetStatus(ActivityStatusCode.Error).SetTag("error.type", status).SetTag("db.response.status_code",
                status);
        _span.Dispose();
    }

    /// <summary>Ends an operation that its caller cancelled. The span is not marked as failed.</summary>
    public void EndCancelled()
    {
        Measure(Cancelled);
        _span?.SetTag("error.type", Cancelled).Dispose();
    }

    private void Measure(string? errorType)
    {
        if (!Duration.Enabled) return;
        var tags = new TagList { { "db.system.name", System }, { "db.operation.name", _operation } };
        if (_keyspace.Length > 0) tags.Add("db.namespace", _keyspace);
        if (errorType is not null) tags.Add("error.type", errorType);
        Duration.Record(Ambient.Time.GetElapsedTime(_begin).TotalSeconds, tags);
    }
}
