using KvStore.StateMachine.Placement;
using KvStore.Storage.Engine;

namespace KvStore.Node.SnapshotReads;

/// <summary>The keys that an attempt has read from one range, all at one revision. Not thread-safe.</summary>
internal sealed class RangeReadSet(RangeDescriptor range, Revision revision)
{
    /// <summary>Intervals of a greater total size are replaced with one that encloses them.</summary>
    private const int BytesMax = 256 << 10;

    private int _bytes;

    public RangeDescriptor Range => range;

    public Revision Revision => revision;

    public List<KeyBounds> Intervals { get; private set; } = [];

    public void Add(KeyBounds keys)
    {
        Intervals.Add(keys);
        if ((_bytes += keys.Start.Length + keys.End.Length) > BytesMax)
            (Intervals, _bytes) = ([Intervals.Aggregate(Enclose)], 0);
    }

    private static KeyBounds Enclose(KeyBounds one, KeyBounds other) => new(
        one.Start.Span.SequenceCompareTo(other.Start.Span) <= 0 ? one.Start : other.Start,
        KeyBounds.Reaches(one.End.Span, other.End.Span) ? one.End : other.End);
}
