using System.Runtime.InteropServices;
using System.Text;
using Grpc.Core;
using KvStore.Client.Internal.Telemetry;
using KvStore.Protocol.Wire;

namespace KvStore.Client.Internal.Wire;

/// <summary>
/// A kvstore.v1 SessionRequest before serialization. One sender reuses the instance for all its requests. Not
/// thread-safe.
/// </summary>
internal sealed class OutgoingRequest
{
    private readonly List<OutgoingBatch> _batches = [];
    /// <summary>The newest batch of each range. <see cref="OutgoingBatch.Earlier"/> leads to the others.</summary>
    private readonly Dictionary<ulong, OutgoingBatch?> _byRange = [];
    private readonly List<OutgoingTrace> _traces = [];
    private int _used;

    public bool IsEmpty => _used == 0;

    public void Clear()
    {
        _used = 0;
        _byRange.Clear();
        _traces.Clear();
    }

    /// <summary>Adds the trace context of an operation to the request, if the operation has a span.</summary>
    public void AddTrace(ulong id, CallTelemetry telemetry)
    {
        if (telemetry.TraceParent is { } parent)
            _traces.Add(
                new OutgoingTrace(id, Encoding.ASCII.GetBytes(parent),
                    Encoding.UTF8.GetBytes(telemetry.TraceState ?? "")));
    }

    /// <summary>Returns the batch for an operation, and creates the batch if necessary.</summary>
    public OutgoingBatch BatchFor(Operation operation)
    {
        ref var newest = ref CollectionsMarshal.GetValueRefOrAddDefault(_byRange, operation.Route!.RangeId, out _);
        for (var known = newest; known is not null; known = known.Earlier)
            if (known.Takes(operation)) return known;
        if (_used == _batches.Count) _batches.Add(new OutgoingBatch());
        var batch = _batches[_used++];
        batch.Begin(operation, newest);
        return newest = batch;
    }

    /// <summary>
    /// Records the session's lowest awaited sequence number in each batch. Call it after all writes of the request have
    /// their sequence numbers.
    /// </summary>
    public void Seal()
    {
        for (var i = 0; i < _used; i++) _batches[i].LowestAwaited = _batches[i].Session?.LowestAwaited ?? 0;
    }

    public static void Serialize(OutgoingRequest request, SerializationContext context)
    {
        var size = 0;
        for (var i = 0; i < request._used; i++) size += request._batches[i].Seal();
        foreach (var trace in request._traces) size += WireSize.Delimited(trace.Size);
        context.SetPayloadLength(size);
        var buffer = context.GetBufferWriter();
        var writer = new WireWriter(buffer.GetSpan(size));
        for (var i = 0; i < request._used; i++) request._batches[i].Write(ref writer);
        foreach (var trace in request._traces) trace.Write(ref writer);
        if (writer.Length != size)
            throw new InvalidOperationException($"A request of {size} bytes was written with {writer.Length}.");
        buffer.Advance(size);
        context.Complete();
    }
}
