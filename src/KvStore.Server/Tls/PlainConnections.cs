using System.Collections.Concurrent;
using System.Diagnostics.Metrics;

namespace KvStore.Server.Tls;

/// <summary>
/// Counts plain-text connections by port. TLS should not be made mandatory while they still occur. Thread-safe.
/// </summary>
internal sealed class PlainConnections
{
    public const string Clients = "client", Http = "http", Nodes = "node";
    private readonly ConcurrentDictionary<string, long> _opened =
        new(((string[])[Clients, Http, Nodes]).Select(port => KeyValuePair.Create(port, 0L)), StringComparer.Ordinal);

    public void Count(string port) => _opened.AddOrUpdate(port, 1, static (_, count) => count + 1);

    public IEnumerable<Measurement<long>> Measure() =>
        _opened.Select(port => new Measurement<long>(port.Value, new KeyValuePair<string, object?>("port", port.Key)));
}
