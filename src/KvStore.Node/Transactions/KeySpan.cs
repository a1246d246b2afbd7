namespace KvStore.Node.Transactions;

/// <summary>
/// One key if <paramref name="End"/> is null, and otherwise the keys in [Key, End). An empty end means the end of the
/// keyspace.
/// </summary>
public readonly record struct KeySpan(ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte>? End = null)
{
    /// <summary>Every key.</summary>
    public static KeySpan All => Interval(default, default);

    public static KeySpan Interval(ReadOnlyMemory<byte> start, ReadOnlyMemory<byte> end) => new(start, end);
}
