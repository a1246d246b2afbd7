namespace KvStore.Backup.Files;

/// <summary>Relates the ranges that a cluster had at different times.</summary>
/// <remarks>
/// After a split, both new ranges continue from the revision of the original range. After a merge, the new range
/// continues from the greater of the two revisions. The revisions of two ranges can therefore be compared whenever the
/// ranges have a key in common.
/// </remarks>
internal static class RangeLayouts
{
    /// <summary>
    /// Whether the ranges of each keyspace cover the whole keyspace. Also true if no range has bounds, as in format 1.
    /// </summary>
    public static bool IsWellFormed(IReadOnlyList<IStoredRange> ranges) =>
        ranges.All(range => range.Keys is null) || ranges.GroupBy(range => range.Keyspace)
            .All(keyspace => RangeBounds.CoverKeyspace(keyspace.Select(range => range.Keys)));

    public static bool HasBounds(IReadOnlyList<IStoredRange> ranges) => ranges is [{ Keys: not null }, ..];

    /// <summary>
    /// Whether both lists cover the same keys, and <see cref="Overlaps"/> can find every overlapping pair of their
    /// ranges.
    /// </summary>
    public static bool AreComparable(IReadOnlyList<IStoredRange> one, IReadOnlyList<IStoredRange> other) =>
        HasBounds(one) && HasBounds(other)
            ? one.Select(KeyspaceOf).ToHashSet().SetEquals(other.Select(KeyspaceOf))
            : one.Select(range => range.Range).ToHashSet().SetEquals(other.Select(range => range.Range));

    /// <summary>Returns the pairs of ranges that are known to have a key in common.</summary>
    public static IEnumerable<(TOne One, TOther Other)> Overlaps<TOne, TOther>(IEnumerable<TOne> ones,
        IReadOnlyList<TOther> others) where TOne : IStoredRange where TOther : IStoredRange
    {
        var byId = others.ToLookup(other => other.Range);
        return ones.SelectMany(one => byId.Contains(one.Range) ? byId[one.Range]
            : others.Where(other => KeyspaceOf(other) == KeyspaceOf(one) && one.Keys is { } keys
                && other.Keys is { } theirs && keys.Overlaps(theirs)), (one, other) => (one, other));
    }

    public static (string Name, ulong Id) KeyspaceOf(IStoredRange range) => (range.Keyspace, range.KeyspaceId);
}
