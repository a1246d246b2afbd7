using Google.Protobuf;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Transactions;

/// <summary>
/// One key if <paramref name="End"/> is null, and otherwise the keys in [Key, End). An empty end means the end of the
/// keyspace.
/// </summary>
public readonly record struct KeySpan(ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte>? End = null)
{
    /// <summary>Every key.</summary>
    public static KeySpan All => Interval(default, default);

    public static KeySpan Interval(ReadOnlyMemory<byte> start, ReadOnlyMemory<byte> end) => new(start, end);

    /// <summary>Clips an interval to a range. If they do not overlap, the result ends at or before its start.</summary>
    internal KeySpan Within(RangeDescriptor range)
    {
        if (End is not { } end) return this;
        var endsLater = end.IsEmpty || (!range.End.IsEmpty && range.End.Span.SequenceCompareTo(end.Span) < 0);
        var startsEarlier = Key.Span.SequenceCompareTo(range.Start.Span) < 0;
        return Interval(startsEarlier ? range.Start : Key, endsLater ? range.End : end);
    }

    internal TransactionGet ToGet()
    {
        var get = new TransactionGet { Key = UnsafeByteOperations.UnsafeWrap(Key) };
        if (End is { } end) get.End = UnsafeByteOperations.UnsafeWrap(end);
        return get;
    }
}
