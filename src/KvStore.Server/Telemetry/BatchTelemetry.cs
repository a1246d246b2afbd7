using System.Diagnostics;
using KvStore.Node;
using KvStore.Node.Measures;
using KvStore.Protocol.V1;
using KvStore.Protocol.Wire;
using KvStore.Raft;
using KvStore.Server.Session;
using RangeDescriptor = KvStore.StateMachine.Placement.RangeDescriptor;

namespace KvStore.Server.Telemetry;

/// <summary>
/// What monitoring hears of the operations of one batch of a session: they are counted, a run of the same kind at once,
/// and while somebody listens each has a span and a duration of its own.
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

    /// <param name="counts">The node's.</param>
    /// <param name="header">The batch's.</param>
    /// <param name="begin">When the node had read it.</param>
    /// <param name="traces">Null while nobody listens.</param>
    /// <param name="keyspaces">The node's.</param>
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
            // They stand side by side, and none is the parent of what this thread does next.
            Activity.Current = current;
        }

        return new BatchTelemetry(counts, header.Kinds, begin, operations);
    }

    public CallRecorder Calls => _counts.Calls;

    /// <summary>Describes the operations from one on, for <see cref="Calls"/>.</summary>
    public ServedCall CallOf(int index, int count, CallOrigin origin, RangeDescriptor? range) =>
        new(SessionCounts.NameOf(_kinds[index]), origin, range, _begin) { BatchSize = count };

    /// <summary>One operation has its result. <see cref="Answered"/> counts it.</summary>
    public void End(int index, NodeErrorCode? error)
    {
        if (error is { } code) _counts.Failed(_kinds[index], (ErrorCode)code);
        _operations?[index].End((ErrorCode?)error);
    }

    /// <summary>Operations from one on have the same result, and are counted.</summary>
    /// <returns>The current time.</returns>
    public MonotonicTime End(int index, int count, NodeErrorCode? error)
    {
        if (error is not null || _operations is not null)
            for (var i = index; i < index + count; i++) End(i, error);
        return Answered(index, count);
    }

    /// <summary>Counts operations that have their results, from one on.</summary>
    /// <param name="index">The first of them.</param>
    /// <param name="count">So many.</param>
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
