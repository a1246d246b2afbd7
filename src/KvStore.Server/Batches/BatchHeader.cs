using KvStore.Protocol.Wire;
using KvStore.Shared.Wire;
using KvStore.StateMachine.Entries;

namespace KvStore.Server.Batches;

/// <summary>The route and timeout of a serialized kvstore.v1 Batch, and the ids and kinds of its operations.</summary>
internal struct BatchHeader
{
    private const uint RouteTag = 1 << 3 | WireReader.LengthDelimited,
        OperationsTag = 5 << 3 | WireReader.LengthDelimited, TimeoutTag = 6 << 3 | WireReader.Varint;
    private const uint RangeTag = 1 << 3 | WireReader.Varint, EpochTag = 2 << 3 | WireReader.Varint,
        IdTag = 1 << 3 | WireReader.Varint;

    public ulong Range, Epoch, TimeoutMilliseconds;
    /// <summary>The ids and kinds of the <see cref="Count"/> operations, in batch order.</summary>
    public ulong[] Ids;
    public OperationKind[] Kinds;
    public int Count;
    public bool HasWrites, HasReads, MayDelete, HasTransactions;

    /// <exception cref="InvalidDataException">The batch is not well-formed protobuf.</exception>
    public static BatchHeader Read(ReadOnlySpan<byte> batch)
    {
        var count = 0;
        foreach (var _ in new RepeatedFieldEnumerator(batch, OperationsTag)) count++;
        var header = new BatchHeader { Ids = new ulong[count], Kinds = new OperationKind[count] };
        var reader = new WireReader(batch);
        while (reader.TryReadTag(out var tag))
        {
            // A field with an unexpected wire type is skipped as unknown. The generated code and the later readers of
            // the batch do the same.
            switch (tag)
            {
                case RouteTag: header.ReadRoute(reader.ReadBytes()); break;
                case OperationsTag: header.AddOperation(reader.ReadBytes()); break;
                case TimeoutTag: header.TimeoutMilliseconds = reader.ReadVarint(); break;
                default: reader.Skip(tag); break;
            }
        }

        SessionWire.Require(!reader.Malformed);
        return header;
    }

    private void ReadRoute(ReadOnlySpan<byte> route)
    {
        var reader = new WireReader(route);
        while (reader.TryReadTag(out var tag))
        {
            if (tag == RangeTag) Range = reader.ReadVarint();
            else if (tag == EpochTag) Epoch = reader.ReadVarint();
            else reader.Skip(tag);
        }

        SessionWire.Require(!reader.Malformed);
    }

    private void AddOperation(ReadOnlySpan<byte> operation)
    {
        var (id, kind) = (0UL, OperationKind.None);
        var reader = new WireReader(operation);
        while (reader.TryReadTag(out var tag))
        {
            if (tag == IdTag)
            {
                id = reader.ReadVarint();
                continue;
            }

            if (tag >> 3 is (>= 2 and <= 8) or (uint)OperationKind.Transaction or (uint)OperationKind.Load)
                kind = (OperationKind)(tag >> 3);
            reader.Skip(tag);
        }

        SessionWire.Require(!reader.Malformed);
        if (kind is OperationKind.Put or OperationKind.Delete or OperationKind.CompareAndSwap or OperationKind.Increment
            or OperationKind.Transaction or OperationKind.Load)
            HasWrites = true;
        else HasReads = true;
        MayDelete |= kind is OperationKind.Delete or OperationKind.CompareAndSwap or OperationKind.Transaction;
        HasTransactions |= kind == OperationKind.Transaction;
        Ids[Count] = id;
        Kinds[Count++] = kind;
    }
}
