using KvStore.StateMachine.Placement;

namespace KvStore.Node.Reads.Snapshots;

/// <summary>The keys in [Start, End). An empty End is the end of the keyspace.</summary>
internal readonly record struct KeyBounds(ReadOnlyMemory<byte> Start, ReadOnlyMemory<byte> End)
{
    public static KeyBounds Single(ReadOnlyMemory<byte> key) => new(key, (byte[])[.. key.Span, 0]);

    public bool IsEmpty => !End.IsEmpty && Start.Span.SequenceCompareTo(End.Span) >= 0;

    /// <summary>The keys that are also in the range. The result may be empty.</summary>
    public KeyBounds Within(RangeDescriptor range) => new(
        Start.Span.SequenceCompareTo(range.Start.Span) >= 0 ? Start : range.Start,
        range.End.IsEmpty || (!End.IsEmpty && End.Span.SequenceCompareTo(range.End.Span) <= 0) ? End : range.End);
}
