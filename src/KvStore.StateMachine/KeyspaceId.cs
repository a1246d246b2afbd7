namespace KvStore.StateMachine;

/// <summary>The id of a keyspace. The numeric values are persisted.</summary>
public readonly record struct KeyspaceId(ulong Value) : IComparable<KeyspaceId>
{
    public static readonly KeyspaceId None;
    public static readonly KeyspaceId Default = new(1);
    public static readonly KeyspaceId Etcd = new(2);
    public static readonly KeyspaceId System = new(3);
    /// <summary>The bit that is set in the id of a hidden keyspace with the entries of an index.</summary>
    internal const ulong IndexBit = 1UL << 52;

    /// <summary>Whether the keyspace stores the entries of an index, which clients cannot access.</summary>
    public bool IsIndex => (Value & IndexBit) != 0;

    public int CompareTo(KeyspaceId other) => Value.CompareTo(other.Value);
    public override string ToString() => Value.ToString(global::System.Globalization.CultureInfo.InvariantCulture);
}
