using System.Runtime.InteropServices;
using System.Text;
using Grpc.Core;
using KvStore.Client.Internal.Telemetry;
using KvStore.Protocol.Wire;

namespace KvStore.Client.Internal.Wire;

/// <summary>
/// kvstore.v1 SessionRequest before it is written. Used again and again by one sender; not thread-safe.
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

    /// <summary>Tells the node which span an operation of this request belongs to, if it has one.</summary>
    public void AddTrace(ulong id, CallTelemetry telemetry)
    {
        if (telemetry.TraceParent is { } parent)
            _traces.Add(
                new OutgoingTrace(id, Encoding.ASCII.GetBytes(parent),
                    Encoding.UTF8.GetBytes(telemetry.TraceState ?? "")));
    }

    /// <summary>The batch to which an operation belongs, made if there is none.</summary>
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
    /// Fixes what each batch says about the awaited sequences. Called after all sequences of the request were taken.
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
