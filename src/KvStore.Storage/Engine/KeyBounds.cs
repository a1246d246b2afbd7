namespace KvStore.Storage.Engine;

/// <summary>The keys in [Start, End). An empty End is unbounded, so the default value contains every key.</summary>
public readonly record struct KeyBounds(ReadOnlyMemory<byte> Start, ReadOnlyMemory<byte> End)
{
    public bool IsEmpty => !IsBefore(Start.Span, End.Span);

    public static KeyBounds Single(ReadOnlySpan<byte> key)
    {
        byte[] successor = [.. key, 0];
        return new KeyBounds(successor.AsMemory(0, key.Length), successor);
    }

    public static KeyBounds Prefix(ReadOnlySpan<byte> prefix)
    {
        var end = prefix.TrimEnd((byte)0xFF).ToArray();
        if (end.Length > 0) end[^1]++;
        return new KeyBounds(prefix.ToArray(), end);
    }

    /// <summary>Whether a key lies before an end, which may be unbounded.</summary>
    public static bool IsBefore(ReadOnlySpan<byte> key, ReadOnlySpan<byte> end) =>
        end.IsEmpty || key.SequenceCompareTo(end) < 0;

    /// <summary>Whether an end is at or after another one. Both may be unbounded.</summary>
    public static bool Reaches(ReadOnlySpan<byte> end, ReadOnlySpan<byte> other) =>
        end.IsEmpty || (!other.IsEmpty && other.SequenceCompareTo(end) <= 0);

    public bool Contains(ReadOnlySpan<byte> key) => key.SequenceCompareTo(Start.Span) >= 0 && IsBefore(key, End.Span);

    public bool Covers(KeyBounds other) =>
        other.Start.Span.SequenceCompareTo(Start.Span) >= 0 && Reaches(End.Span, other.End.Span);

    public bool Overlaps(KeyBounds other) =>
        IsBefore(other.Start.Span, End.Span) && IsBefore(Start.Span, other.End.Span);

    /// <summary>The keys that are also in the other interval. The result may be empty.</summary>
    public KeyBounds Within(KeyBounds other) => new(
        Start.Span.SequenceCompareTo(other.Start.Span) >= 0 ? Start : other.Start,
        Reaches(other.End.Span, End.Span) ? End : other.End);

    /// <summary>The later of this interval's start and another one.</summary>
    public ReadOnlySpan<byte> ClipStart(ReadOnlySpan<byte> start) =>
        start.SequenceCompareTo(Start.Span) < 0 ? Start.Span : start;

    /// <summary>The earlier of this interval's end and another one.</summary>
    public ReadOnlySpan<byte> ClipEnd(ReadOnlySpan<byte> end) => Reaches(End.Span, end) ? end : End.Span;
}
