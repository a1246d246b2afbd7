using System.Collections.Concurrent;
using KvStore.Node.Measures;
using KvStore.Protocol.V1;

namespace KvStore.Server.Telemetry;

/// <summary>
/// Counts the latencies and errors of a node's operations. The counters are always enabled. Thread-safe.
/// </summary>
internal sealed class OperationCounts
{
    private readonly ConcurrentDictionary<string, DurationHistogram> _durations = new(StringComparer.Ordinal);
    private readonly ConcurrentDictionary<(string Operation, ErrorCode? Code), Errors> _errors = new();

    /// <summary>The latency histogram of each operation that has been called at least once.</summary>
    public IEnumerable<(string Operation, DurationHistogram Durations)> Durations =>
        _durations.Select(pair => (pair.Key, pair.Value)).Where(pair => pair.Value.Read().Any(count => count > 0));

    /// <summary>The error counts. A null code means that the caller cancelled the call.</summary>
    public IEnumerable<(string Operation, ErrorCode? Code, long Count)> Failures =>
        _errors.Select(pair => (pair.Key.Operation, pair.Key.Code, Interlocked.Read(ref pair.Value.Count)));

    /// <summary>
    /// Returns the histogram for an operation's calls, including failed ones. Callers on a hot path should cache it.
    /// </summary>
    public DurationHistogram Of(string operation) => _durations.GetOrAdd(operation, _ => new DurationHistogram());

    public void Failed(string operation, ErrorCode? code) =>
        Interlocked.Increment(ref _errors.GetOrAdd((operation, code), _ => new Errors()).Count);

    private sealed class Errors
    {
        public long Count;
    }
}
