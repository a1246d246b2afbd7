namespace KvStore.StateMachine.Placement;

/// <summary>Determines where a keyspace may be split into ranges (docs/internals/ranges.md).</summary>
/// <param name="colocation">The sharding mode of the keyspace.</param>
/// <param name="spreadPrefixes">As in <see cref="KeyspaceDescriptor.SpreadPrefixes"/>.</param>
public readonly struct ShardingRule(Colocation colocation, IReadOnlyList<ReadOnlyMemory<byte>> spreadPrefixes)
{
    public const byte Separator = (byte)'/';

    /// <summary>
    /// Returns the first key of the key's colocation unit, which is a prefix of the key. Two keys are in the same unit
    /// if their results are equal. The result is also the nearest permitted split key at or before the key.
    /// </summary>
    public ReadOnlySpan<byte> UnitOf(ReadOnlySpan<byte> key)
    {
        if (colocation == Colocation.Keyspace) return [];
        if (colocation == Colocation.Anywhere) return key;
        var length = 0;
        while (key[length..].IndexOf(Separator) is >= 0 and var separator)
        {
            length += separator + 1;
            if (!IsSpread(key[..length])) return key[..length];
        }
        return key;
    }

    /// <summary>
    /// Whether the keyspace may be split at this key without separating keys that must stay in one range.
    /// </summary>
    public bool AllowsCutAt(ReadOnlySpan<byte> key) => !key.IsEmpty && UnitOf(key).Length == key.Length;

    /// <summary>
    /// Returns the shortest permitted split key that is above <paramref name="lower"/> and not above
    /// <paramref name="upper"/>. Users who may only write the neighbouring keys see it, so it should reveal as little
    /// of any stored key as possible.
    /// </summary>
    /// <returns>Null if the keys are in one unit, or if <paramref name="lower"/> is not the smaller key.</returns>
    public byte[]? CutBetween(ReadOnlySpan<byte> lower, ReadOnlySpan<byte> upper)
    {
        if (lower.SequenceCompareTo(upper) >= 0) return null;
        // Try the shortest prefix of `upper` that is greater than `lower`. If a split is not allowed there, both keys
        // are in the same colocation unit, so no split key between them is allowed.
        var cut = upper[..(lower.CommonPrefixLength(upper) + 1)];
        return AllowsCutAt(cut) ? cut.ToArray() : null;
    }

    /// <summary>
    /// Whether the keys under this prefix (a result of <see cref="UnitOf"/>) must currently stay in one range, but
    /// could be split among ranges if the prefix were declared a spread prefix.
    /// </summary>
    public bool CanSpread(ReadOnlySpan<byte> unit) =>
        colocation == Colocation.ByPrefix && unit.EndsWith(Separator) && !IsSpread(unit) && AllowsCutAt(unit);

    public bool IsSpread(ReadOnlySpan<byte> prefix)
    {
        var (low, high) = (0, spreadPrefixes.Count);
        while (low < high)
        {
            var middle = (low + high) >>> 1;
            var order = spreadPrefixes[middle].Span.SequenceCompareTo(prefix);
            if (order == 0) return true;
            if (order < 0) low = middle + 1;
            else high = middle;
        }
        return false;
    }

    /// <summary>Returns the spread prefixes under which the range can have keys.</summary>
    public IEnumerable<ReadOnlyMemory<byte>> SpreadPrefixesIn(RangeDescriptor range) =>
        spreadPrefixes.Where(prefix => range.Contains(prefix.Span) || range.Start.Span.StartsWith(prefix.Span));
}
