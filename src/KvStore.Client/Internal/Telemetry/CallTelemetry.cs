using System.Diagnostics;
using System.Diagnostics.Metrics;
using System.Globalization;
using System.Text;
using Grpc.Core;

namespace KvStore.Client.Internal.Telemetry;

/// <summary>
/// The telemetry of one API call, following OpenTelemetry's semantic conventions for databases: a span with an event
/// per attempt, and a duration metric. It is created only if there is a listener. Keys and values are recorded only if
/// the client's options enable that.
/// </summary>
internal sealed class CallTelemetry
{
    /// <summary>The name of the activity source and of the meter.</summary>
    public const string Name = "KvStore.Client";

    /// <summary>The value of <c>error.type</c> for a call that its caller has cancelled.</summary>
    private const string Cancelled = "cancelled";

    private const string System = "kvstore";

    // These are the bucket boundaries that OpenTelemetry recommends for the duration of database operations.
    private static readonly InstrumentAdvice<double> Buckets = new()
    {
        HistogramBucketBoundaries = [0.001, 0.005, 0.01, 0.05, 0.1, 0.5, 1, 5, 10],
    };
    private static readonly ActivitySource Source = new(Name);
    private static readonly Meter Meter = new(Name);
    private static readonly Histogram<double> Duration =
        Meter.CreateHistogram("db.client.operation.duration", "s",
            "Duration of the client's calls, with all their attempts.", tags: null, Buckets);

    private readonly string _operation;
    private readonly string _keyspace;
    private readonly Activity? _span;
    private readonly long _begin = Ambient.Time.GetTimestamp();
    private string? _address;
    private int _attempts;

    private CallTelemetry(string operation, string keyspace)
    {
        (_operation, _keyspace) = (operation, keyspace);
        if (!Source.HasListeners()) return;
        // The current activity is restored afterwards, so that the caller's other work does not become a child of this
        // span.
        var current = Activity.Current;
        try
        {
            _span =
                Source.StartActivity(keyspace.Length == 0 ? operation : $"{operation} {keyspace}", ActivityKind.Client);
        }
        catch (Exception e)
        {
            ListenerFailures.Instance.ListenerFailed(e.ToString());
        }
        Activity.Current = current;
        if (_span is not { IsAllDataRequested: true }) return;
        _span.SetTag("db.system.name", System).SetTag("db.operation.name", operation);
        if (keyspace.Length > 0) _span.SetTag("db.namespace", keyspace);
    }

    /// <summary>The span's W3C traceparent to send to the node, or null if there is no span with a W3C id.</summary>
    public string? TraceParent => _span is { IdFormat: ActivityIdFormat.W3C } span ? span.Id : null;

    public string? TraceState => _span?.TraceStateString;

    /// <summary>The trace context as gRPC headers, or null if there is none.</summary>
    public Metadata? Headers
    {
        get
        {
            if (TraceParent is not { } parent) return null;
            var headers = new Metadata { { "traceparent", parent } };
            if (TraceState is { Length: > 0 } state) headers.Add("tracestate", state);
            return headers;
        }
    }

    /// <summary>Starts the telemetry of a call. Returns null if there is no listener.</summary>
    /// <param name="operation">The gRPC method's name in snake case, prefixed with the service's name unless the
    /// service is Kv, such as <c>put</c> or <c>lock.acquire</c>.</param>
    /// <param name="keyspace">The keyspace, or an empty string if the call does not concern a keyspace.</param>
    public static CallTelemetry? Begin(string operation, string keyspace) =>
        Source.HasListeners() || Duration.Enabled ? new CallTelemetry(operation, keyspace) : null;

    /// <summary>Runs a call, and starts and ends its telemetry around it.</summary>
    public static Task<T> TellAsync<T>(string operation, string keyspace, Func<CallTelemetry?, Task<T>> call) =>
        Begin(operation, keyspace) is { } telemetry ? telemetry.TellAsync(call) : call(null);

    /// <summary>Adds the key and the value to the span, as far as <paramref name="content"/> permits.</summary>
    public void Show(KvTraceContent content, ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value)
    {
        if (content == KvTraceContent.None || _span is not { IsAllDataRequested: true }) return;
        _span.SetTag("kvstore.key", Encoding.UTF8.GetString(key.Span));
        if (content == KvTraceContent.KeysAndValues && !value.IsEmpty)
            _span.SetTag("kvstore.value", Encoding.UTF8.GetString(value.Span));
    }

    /// <summary>Records that an attempt is being sent to a node.</summary>
    public void Attempt(string address)
    {
        _address = address;
        _attempts++;
        if (_span is not { IsAllDataRequested: true }) return;
        var (host, port) = Split(address);
        _span.AddEvent(
            new ActivityEvent("attempt",
                tags: new ActivityTagsCollection
                {
                    ["kvstore.attempt"] = _attempts, ["server.address"] = host, ["server.port"] = port,
                }));
    }

    /// <summary>Records a failed attempt. The error message is omitted, because it may contain keys.</summary>
    public void Failed(Failure failure)
    {
        if (_span is { IsAllDataRequested: true })
            _span.AddEvent(
                new ActivityEvent("attempt failed",
                    tags: new ActivityTagsCollection
                    {
                        ["kvstore.attempt"] = _attempts, ["error.type"] = failure.Code.ToString(),
                    }));
    }

    /// <param name="error">The exception of the call, or null if it succeeded.</param>
    public void End(Exception? error)
    {
        var type = error is OperationCanceledException ? Cancelled : error?.GetType().FullName;
        var tags = new TagList { { "db.system.name", System }, { "db.operation.name", _operation } };
        if (_keyspace.Length > 0) tags.Add("db.namespace", _keyspace);
        if (_address is not null)
        {
            var (host, port) = Split(_address);
            tags.Add("server.address", host);
            tags.Add("server.port", port);
        }
        if (type is not null) tags.Add("error.type", type);
        try
        {
            if (Duration.Enabled) Duration.Record(Ambient.Time.GetElapsedTime(_begin).TotalSeconds, tags);
            if (_span is not null) EndSpan(tags, error);
        }
        catch (Exception e)
        {
            // One of the application's telemetry listeners has thrown. Report the exception without rethrowing it,
            // because this thread also completes the operations of other callers.
            ListenerFailures.Instance.ListenerFailed(e.ToString());
        }
    }

    private void EndSpan(in TagList tags, Exception? error)
    {
        foreach (var (name, value) in tags) _span!.SetTag(name, value);
        if (error is not null and not OperationCanceledException) _span!.SetStatus(ActivityStatusCode.Error);
        // Ending a span makes its parent the current activity. This thread may be doing unrelated work, so its activity
        // is restored.
        var current = Activity.Current;
        _span!.Dispose();
        Activity.Current = current;
    }

    private async Task<T> TellAsync<T>(Func<CallTelemetry?, Task<T>> call)
    {
        Exception? error = null;
        try
        {
            return await call(this).ConfigureAwait(false);
        }
        catch (Exception e)
        {
            error = e;
            throw;
        }
        finally
        {
            End(error);
        }
    }

    private static (string Host, int Port) Split(string address)
    {
        var colon = address.LastIndexOf(':');
        return (address[..colon], int.Parse(address.AsSpan(colon + 1), CultureInfo.InvariantCulture));
    }
}
