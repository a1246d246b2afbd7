using KvStore.StateMachine.Placement;

namespace KvStore.StateMachine.Transactions;

/// <summary>
/// The keys that a transaction without <c>across_ranges</c> may combine with a given key (docs/internals/promises.md).
/// These are its colocation unit as it was before any prefix was spread, or all keys of a keyspace that is not sharded
/// by prefix.
/// </summary>
internal readonly ref struct ColocationUnit
{
    private const byte Separator = (byte)'/';
    private readonly bool _isKeyspace;
    /// <summary>Up to and including the first separator; the whole key when it has none.</summary>
    private readonly ReadOnlySpan<byte> _prefix;
    private readonly bool _isSingleKey;

    public ColocationUnit(Colocation colocation, ReadOnlySpan<byte> key)
    {
        _isKeyspace = colocation != Colocation.ByPrefix;
        var separator = key.IndexOf(Separator);
        _isSingleKey = separator < 0;
        _prefix = _isSingleKey ? key : key[..(separator + 1)];
    }

    public bool Contains(ReadOnlySpan<byte> key) =>
        _isKeyspace || (_isSingleKey ? key.SequenceEqual(_prefix) : key.StartsWith(_prefix));

    /// <summary>
    /// Whether it contains all of [start, end); an empty end is that of the keyspace. The interval is not empty.
    /// </summary>
    public bool Contains(ReadOnlySpan<byte> start, ReadOnlySpan<byte> end)
    {
        if (_isKeyspace) return true;
        if (!Contains(start) || end.IsEmpty) return false;
        // The end is excluded: the least key above all of the unit is allowed, too.
        if (_isSingleKey) return end.Length == _prefix.Length + 1 && end[^1] == 0 && end.StartsWith(_prefix);
        return end.StartsWith(_prefix)
            || (end.Length == _prefix.Length && end[^1] == Separator + 1 && end[..^1].SequenceEqual(_prefix[..^1]));
    }

    /// <summary>Whether a range contains all of these keys.</summary>
    public bool LiesIn(RangeDescriptor range)
    {
        if (_isKeyspace) return range.Start.IsEmpty && range.End.IsEmpty;
        return range.Contains(_prefix) && (range.End.IsEmpty || _isSingleKey || !range.End.Span.StartsWith(_prefix));
    }
}
