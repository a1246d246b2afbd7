namespace KvStore.Client.Internal.Routing;

/// <summary>One range as the client believes it to be.</summary>
internal sealed record RangeRoute(ulong RangeId, ulong Epoch, string Keyspace, ReadOnlyMemory<byte> Start,
    ReadOnlyMemory<byte> End, GroupRoute Group)
{
    /// <summary>A keyspace that has replaced a dropped one of the same name has a greater id.</summary>
    public ulong KeyspaceId { get; init; }

    /// <summary>Whether the keyspace may be cut at any key.</summary>
    public bool IsShardedAnywhere { get; init; }

    /// <summary>The spread prefixes that overlap the range. Errors omit them, and the next map supplies them.</summary>
    public IReadOnlyList<KvBytes> SpreadPrefixes { get; init; } = [];

    public bool Holds(ReadOnlySpan<byte> key) => Start.Span.SequenceCompareTo(key) <= 0 && IsBefore(key, End.Span);

    public bool Overlaps(RangeRoute other) =>
        IsBefore(Start.Span, other.End.Span) && IsBefore(other.Start.Span, End.Span);

    /// <summary>
    /// Whether a key lies before an exclusive end, of which the empty one is the end of the keyspace.
    /// </summary>
    public static bool IsBefore(ReadOnlySpan<byte> key, ReadOnlySpan<byte> end) =>
        end.IsEmpty || key.SequenceCompareTo(end) < 0;
}
