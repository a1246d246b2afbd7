using Google.Protobuf;
using KvStore.Protocol.V1;
using KvStore.Protocol.Wire;

namespace KvStore.Client.Internal.Wire;

/// <summary>Converts a write and its riders to a call of Kv.WriteInOrder, and hands out the call's results.</summary>
internal static class OrderedBatch
{
    /// <summary>Also gives the writes their sequence numbers.</summary>
    public static WriteInOrderRequest RequestOf(List<Operation> writes)
    {
        var (first, session) = (writes[0], writes[0].Session!);
        var batch = new Batch
        {
            Route = new Route { RangeId = first.Route!.RangeId, Epoch = first.Route.Epoch },
            SessionGroup = session.Group, SessionIndex = session.Index, LowestAwaited = session.LowestAwaited,
        };
        foreach (var write in writes)
        {
            if (write.Sequence == 0) write.Sequence = session.Take();
            var bytes = new byte[OperationWire.Size(write, id: 0)];
            var writer = new WireWriter(bytes);
            OperationWire.Write(ref writer, write, id: 0);
            batch.Operations.Add(Protocol.V1.Operation.Parser.ParseFrom(bytes));
        }
        return new() { Keyspace = first.Keyspace, Key = UnsafeByteOperations.UnsafeWrap(first.Key), Batch = batch };
    }

    public static void Answer(Dispatcher dispatcher, List<Operation> writes, WriteInOrderResponse response)
    {
        foreach (var (write, result) in writes.Zip(response.Results))
        {
            var answer = (IMessage?)result.Put ?? (IMessage?)result.Delete ?? (IMessage?)result.CompareAndSwap
                ?? (IMessage?)result.Increment ?? result.Transaction;
            if (answer is null) dispatcher.OnFailure(write, Failure.From(result.Error));
            else dispatcher.Answered(write, answer.ToByteArray());
        }
    }
}
