namespace KvStore.Client.Internal.Routing;

/// <summary>The client's cached routing information for one range.</summary>
internal sealed record RangeRoute(ulong RangeId, ulong Epoch, string Keyspace, ReadOnlyMemory<byte> Start,
    ReadOnlyMemory<byte> End, GroupRoute Group)
{
    /// <summary>
    /// The id of the range's keyspace. A keyspace that replaces a dropped one of the same name has a greater id.
    /// </summary>
    public ulong KeyspaceId { get; init; }

    /// <summary>Whether the keyspace may be split at any key.</summary>
    public bool IsShardedAnywhere { get; init; }

    public bool IsShardedByPrefix { get; init; }

    /// <summary>
    /// The prefixes that overlap the range and inside which an operator has allowed splits. If the client learned about
    /// the range from a node's error response, the list is empty until the next cluster map arrives.
    /// </summary>
    public IReadOnlyList<KvBytes> SpreadPrefixes { get; init; } = [];

    public KvRange Keys => new(new KvBytes(Start), new KvBytes(End));

    public bool Holds(ReadOnlySpan<byte> key) =>
        Start.Span.SequenceCompareTo(key) <= 0 && KeyIntervals.IsBefore(key, End.Span);

    public bool Overlaps(RangeRoute other) =>
        KeyIntervals.IsBefore(Start.Span, other.End.Span) && KeyIntervals.IsBefore(other.Start.Span, End.Span);
}
