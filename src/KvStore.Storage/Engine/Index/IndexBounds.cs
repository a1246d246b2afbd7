namespace KvStore.Storage.Engine.Index;

/// <summary>The keys [Start, End) that an index shows after its range was split. An empty end is unbounded.</summary>
internal sealed class IndexBounds(byte[] start, byte[] end)
{
    public static readonly IndexBounds All = new([], []);

    public byte[] Start { get; } = start;
    public byte[] End { get; } = end;

    public bool Contains(ReadOnlySpan<byte> key) =>
        key.SequenceCompareTo(Start) >= 0 && (End.Length == 0 || key.SequenceCompareTo(End) < 0);

    public ReadOnlySpan<byte> ClipStart(ReadOnlySpan<byte> key) => key.SequenceCompareTo(Start) < 0 ? Start : key;

    /// <summary>Whether <see cref="End"/> is lower than another end, which is unbounded if it is empty.</summary>
    public bool EndsBefore(ReadOnlySpan<byte> other) =>
        End.Length > 0 && (other.IsEmpty || other.SequenceCompareTo(End) > 0);
}
