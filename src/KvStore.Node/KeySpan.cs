using Google.Protobuf;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.Storage.Engine;

namespace KvStore.Node;

/// <summary>
/// One key if <paramref name="End"/> is null, and otherwise the keys in [Key, End). An empty end means the end of the
/// keyspace. Unlike <see cref="KeyBounds"/>, it names a single key without copying it.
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
        var clipped = new KeyBounds(Key, end).Within(range.Keys);
        return Interval(clipped.Start, clipped.End);
    }

    internal TransactionGet ToGet()
    {
        var get = new TransactionGet { Key = UnsafeByteOperations.UnsafeWrap(Key) };
        if (End is { } end) get.End = UnsafeByteOperations.UnsafeWrap(end);
        return get;
    }
}
