using KvStore.Protocol.Wire;
using KvStore.Shared.Wire;

namespace KvStore.Client.Internal.Wire;

/// <summary>
/// Serializes an operation as a kvstore.v1 Operation, and parses its result from a kvstore.v1 OperationResult.
/// </summary>
internal static class OperationWire
{
    private const int SequenceField = 9;
    private const int FenceField = 11;
    /// <summary>These fields have the same numbers in the put, compare-and-swap and increment requests.</summary>
    private const int TtlField = 9, KeepTtlField = 10;

    /// <summary>Returns the serialized size of the request message inside the operation.</summary>
    public static int RequestSize(Operation o)
    {
        var key = WireSize.Delimited(o.Key.Length);
        return WireSize.Field(o.TtlMilliseconds) + WireSize.Field(o.KeepsTtl ? 1UL : 0) + o.Kind switch
        {
            OperationKind.Get =>
                key + WireSize.Field((ulong)o.Consistency) + WireSize.Field(o.MaxStalenessMilliseconds)
                    + WireSize.Field(o.AtRevision),
            OperationKind.Put =>
                key + WireSize.DelimitedUnlessEmpty(o.Value.Length) + WireSize.Field(o.Lease)
                    + WireSize.Field(o.KeyVersion),
            OperationKind.Delete => key,
            OperationKind.Transaction or OperationKind.Load => o.Value.Length,
            OperationKind.CompareAndSwap =>
                key + ExpectationSize(o.Expectation) + (o.Deletes ? 0 : WireSize.Delimited(o.Value.Length)),
            _ => key + WireSize.Field(WireSize.ZigZag(o.Delta)),
        };
    }

    public static int Size(Operation o, ulong id) =>
        WireSize.Field(id) + WireSize.Delimited(RequestSize(o)) + WireSize.Field(o.Sequence)
            + (o.FenceLock is null ? 0 : WireSize.Delimited(FenceSize(o)));

    public static void Write(ref WireWriter to, Operation o, ulong id)
    {
        to.Field(1, id);
        to.Begin((int)o.Kind, RequestSize(o));
        if (o.IsSerialized) to.Raw(o.Value.Span);
        else to.Bytes(2, o.Key.Span);
        switch (o.Kind)
        {
            case OperationKind.Get:
                to.Field(3, (ulong)o.Consistency);
                to.Field(4, o.MaxStalenessMilliseconds);
                to.Field(5, o.AtRevision);
                break;
            case OperationKind.Put:
                to.BytesUnlessEmpty(3, o.Value.Span);
                to.Field(6, o.Lease);
                to.Field(8, o.KeyVersion);
                break;
            case OperationKind.CompareAndSwap:
                if (o.Expectation.Kind == KvExpectationKind.Value) to.Bytes(3, o.Expectation.ExpectedValue.Memory.Span);
                if (!o.Deletes) to.Bytes(4, o.Value.Span);
                if (o.Expectation.Kind == KvExpectationKind.ModRevision)
                    to.FieldEvenIfZero(7, o.Expectation.ExpectedRevision);
                break;
            case OperationKind.Increment:
                to.Field(3, WireSize.ZigZag(o.Delta));
                break;
        }
        to.Field(TtlField, o.TtlMilliseconds);
        to.Field(KeepTtlField, o.KeepsTtl ? 1UL : 0);
        to.Field(SequenceField, o.Sequence);
        if (o.FenceLock is null) return;
        to.Begin(FenceField, FenceSize(o));
        to.Bytes(1, o.FenceLock);
        to.Field(2, o.FenceToken);
    }

    /// <summary>
    /// Parses a successful response into the operation's result fields. The caller must have claimed the operation.
    /// </summary>
    public static void ReadAnswer(Operation o, ReadOnlySpan<byte> answer)
    {
        if (o.Kind == OperationKind.Transaction) o.Response = answer.ToArray();
        var from = new WireReader(answer);
        while (from.TryReadField(out var field, out var number, out var bytes))
        {
            switch (o.Kind, field)
            {
                case (OperationKind.Get, 2):
                case (OperationKind.CompareAndSwap, 4):
                    o.Entry = ReadEntry(bytes, o.Key);
                    break;
                case (OperationKind.Put, 2):
                case (OperationKind.Delete, 3):
                case (OperationKind.CompareAndSwap, 3):
                case (OperationKind.Increment, 3):
                case (OperationKind.Transaction, 3):
                    o.ResultRevision = number;
                    break;
                case (OperationKind.Get, 3):
                case (OperationKind.Delete, 2):
                case (OperationKind.CompareAndSwap, 2):
                    o.Flag = number != 0;
                    break;
                case (OperationKind.Increment, 2):
                    o.ResultNumber = WireSize.UnZigZag(number);
                    break;
                case (OperationKind.Load, 2):
                    o.ResultNumber = (long)number;
                    break;
            }
        }
    }

    private static KvEntry ReadEntry(ReadOnlySpan<byte> message, ReadOnlyMemory<byte> key)
    {
        byte[] value = [];
        ulong created = 0, modified = 0, version = 0, lease = 0, ttl = 0;
        var from = new WireReader(message);
        while (from.TryReadField(out var field, out var number, out var bytes))
        {
            switch (field)
            {
                case 2: value = bytes.ToArray(); break;
                case 3: created = number; break;
                case 4: modified = number; break;
                case 5: version = number; break;
                case 6: lease = number; break;
                case 7: ttl = number; break;
            }
        }
        return new KvEntry(new KvBytes(key), value, created, modified, version, new KvLeaseId(lease))
        {
            TimeToLive = KeyTtl.FromMilliseconds(ttl),
        };
    }

    private static int FenceSize(Operation o) => WireSize.Delimited(o.FenceLock!.Length) + WireSize.Field(o.FenceToken);

    private static int ExpectationSize(KvExpectation expectation) => expectation.Kind switch
    {
        KvExpectationKind.Value => WireSize.Delimited(expectation.ExpectedValue.Length),
        KvExpectationKind.ModRevision => 1 + WireSize.Varint(expectation.ExpectedRevision),
        _ => 0,
    };
}
