using System.Diagnostics;
using KvStore.Node;
using KvStore.Node.Measures;
using KvStore.Protocol.V1;
using KvStore.Protocol.Wire;
using KvStore.Raft;
using KvStore.Server.Batches;
using RangeDescriptor = KvStore.StateMachine.Placement.RangeDescriptor;

namespace KvStore.Server.Telemetry;

/// <summary>
/// Records metrics and traces for the operations of one session batch. Consecutive operations of the same kind are
/// counted together. If a listener is attached, each operation also gets its own span and duration.
/// </summary>
internal readonly struct BatchTelemetry
{
    private readonly SessionCounts _counts;
    private readonly OperationKind[] _kinds;
    private readonly MonotonicTime _begin;
    private readonly OperationTelemetry[]? _operations;

    private BatchTelemetry(SessionCounts counts, OperationKind[] kinds, MonotonicTime begin,
        OperationTelemetry[]? operations) =>
        (_counts, _kinds, _begin, _operations) = (counts, kinds, begin, operations);

    /// <param name="counts">The node's operation counters.</param>
    /// <param name="header">The header of the batch.</param>
    /// <param name="begin">The time at which the node read the batch.</param>
    /// <param name="traces">The callers' trace contexts, or null if telemetry has no listener.</param>
    /// <param name="keyspaces">Resolves the name of the batch's keyspace.</param>
    public static BatchTelemetry Begin(SessionCounts counts, in BatchHeader header, MonotonicTime begin,
        SessionTraces? traces, KeyspaceNames keyspaces)
    {
        if (traces is null) return new BatchTelemetry(counts, header.Kinds, begin, null);
        var keyspace = keyspaces.OfRange(header.Range);
        var operations = new OperationTelemetry[header.Count];
        var current = Activity.Current;
        for (var i = 0; i < operations.Length; i++)
        {
            operations[i] = OperationTelemetry.Begin(
                SessionCounts.NameOf(header.Kinds[i]), keyspace, traces.CallerOf(header.Ids[i]));
            // The spans are siblings, and none of them may become the parent of this thread's later work.
            Activity.Current = current;
        }

        return new BatchTelemetry(counts, header.Kinds, begin, operations);
    }

    public CallRecorder Calls => _counts.Calls;

    /// <summary>
    /// Describes <paramref name="count"/> operations, starting at <paramref name="index"/>, for <see cref="Calls"/>.
    /// </summary>
    public ServedCall CallOf(int index, int count, CallOrigin origin, RangeDescriptor? range) =>
        new(SessionCounts.NameOf(_kinds[index]), origin, range, _begin) { BatchSize = count };

    /// <summary>Records the outcome of one operation. <see cref="Answered"/> records its latency.</summary>
    public void End(int index, NodeErrorCode? error)
    {
        if (error is { } code) _counts.Failed(_kinds[index], (ErrorCode)code);
        _operations?[index].End((ErrorCode?)error);
    }

    /// <summary>Records the same outcome, and the latency, for consecutive operations.</summary>
    /// <returns>The current time.</returns>
    public MonotonicTime End(int index, int count, NodeErrorCode? error)
    {
        if (error is not null || _operations is not null)
            for (var i = index; i < index + count; i++) End(i, error);
        return Answered(index, count);
    }

    /// <summary>Records the latency of consecutive completed operations.</summary>
    /// <param name="index">The index of the first operation.</param>
    /// <param name="count">The number of operations.</param>
    /// <returns>The current time.</returns>
    public MonotonicTime Answered(int index, int count)
    {
        var now = Calls.Now;
        var duration = now - _begin;
        var end = index + count;
        while (index < end)
        {
            var (kind, first) = (_kinds[index], index);
            while (index < end && _kinds[index] == kind) index++;
            _counts.Answered(kind, duration, index - first);
        }
        return now;
    }
}
