using System.Diagnostics;
using System.Diagnostics.Metrics;
using System.Globalization;
using System.Text;
using Grpc.Core;

namespace KvStore.Client.Internal.Telemetry;

/// <summary>
/// One call of the user, as OpenTelemetry's names for databases have it: a span whose events are the attempts, and a
/// duration. Made only while somebody listens. Keys and values are in it only when the client's options say so.
/// </summary>
internal sealed class CallTelemetry
{
    /// <summary>Of the activity source and of the meter.</summary>
    public const string Name = "KvStore.Client";

    /// <summary>What a call that its caller gave up has for <c>error.type</c>.</summary>
    private const string Cancelled = "cancelled";

    private const string System = "kvstore";

    // What OpenTelemetry advises for durations of databases.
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
    private readonly long _begin = Stopwatch.GetTimestamp();
    private string? _address;
    private int _attempts;

    private CallTelemetry(string operation, string keyspace)
    {
        (_operation, _keyspace) = (operation, keyspace);
        if (!Source.HasListeners()) return;
        // The span is the call's alone: what the caller does while it waits is not below it.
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

    /// <summary>Of the span, for the node; null: there is none that a node could tell its own from.</summary>
    public string? TraceParent => _span is { IdFormat: ActivityIdFormat.W3C } span ? span.Id : null;

    public string? TraceState => _span?.TraceStateString;

    /// <summary>The same as headers of a gRPC call.</summary>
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

    /// <summary>Begins now. Null while nobody listens.</summary>
    /// <param name="operation">The gRPC method's name in snake case, behind its service's unless that is Kv:
    /// <c>put</c>, <c>lock.acquire</c>.</param>
    /// <param name="keyspace">Empty for what is on none.</param>
    public static CallTelemetry? Begin(string operation, string keyspace) =>
        Source.HasListeners() || Duration.Enabled ? new CallTelemetry(operation, keyspace) : null;

    /// <summary>Makes a call that has no other place for its telemetry.</summary>
    public static Task<T> TellAsync<T>(string operation, string keyspace, Func<CallTelemetry?, Task<T>> call) =>
        Begin(operation, keyspace) is { } telemetry ? telemetry.TellAsync(call) : call(null);

    /// <summary>Shows what the call is about.</summary>
    public void Show(KvTraceContent content, ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value)
    {
        if (content == KvTraceContent.None || _span is not { IsAllDataRequested: true }) return;
        _span.SetTag("kvstore.key", Encoding.UTF8.GetString(key.Span));
        if (content == KvTraceContent.KeysAndValues && !value.IsEmpty)
            _span.SetTag("kvstore.value", Encoding.UTF8.GetString(value.Span));
    }

    /// <summary>The call is sent to a node.</summary>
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

    /// <summary>An attempt has failed. Its message may name keys, and stays out.</summary>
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

    /// <param name="error">Null: it was done.</param>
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
            if (Duration.Enabled) Duration.Record(Stopwatch.GetElapsedTime(_begin).TotalSeconds, tags);
            if (_span is not null) EndSpan(tags, error);
        }
        catch (Exception e)
        {
            // The application's listeners run here, on the thread that completes other callers' operations too.
            ListenerFailures.Instance.ListenerFailed(e.ToString());
        }
    }

    private void EndSpan(in TagList tags, Exception? error)
    {
        foreach (var (name, value) in tags) _span!.SetTag(name, value);
        if (error is not null and not OperationCanceledException) _span!.SetStatus(ActivityStatusCode.Error);
        // Ending a span makes its parent the current one, here on a thread that may be at something else.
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
