using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using Grpc.Core;
using KvStore.Server.Metrics;

namespace KvStore.Server.Etcd.Metrics;

/// <summary>Counts calls by the API version that their clients report. Thread-safe.</summary>
internal sealed class ClientRequestCounts
{
    public const string VersionHeader = "client-api-version";

    /// <summary>
    /// The limits for the version label, whose value callers control. Malformed versions, and versions beyond these
    /// limits, are counted as unknown.
    /// </summary>
    private const int SeriesMax = 64, VersionLengthMax = 16;
    private const string Unknown = "unknown";

    private readonly ConcurrentDictionary<(bool IsUnary, string Version), StrongBox<long>> _counts = [];

    /// <param name="version">The value of <see cref="VersionHeader"/>, or null.</param>
    public void Add(MethodType type, string? version)
    {
        var key = (IsUnary: type == MethodType.Unary, Version: version ?? Unknown);
        if (!_counts.TryGetValue(key, out var count))
        {
            if (version is not { Length: <= VersionLengthMax } || !Version.TryParse(version, out _)
                || _counts.Count >= SeriesMax)
                key.Version = Unknown;
            count = _counts.GetOrAdd(key, static _ => new StrongBox<long>());
        }
        Interlocked.Increment(ref count.Value);
    }

    public MetricFamily Read() => new("etcd_server_client_requests_total", "Calls of the etcd API by client version.",
        MetricKind.Counter,
        [
            .. _counts.Select(each => new MetricSeries(
                [new("client_api_version", each.Key.Version), new("type", each.Key.IsUnary ? "unary" : "stream")],
                Interlocked.Read(ref each.Value.Value))),
        ]);
}
