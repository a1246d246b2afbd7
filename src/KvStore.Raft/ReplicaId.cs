namespace KvStore.Raft;

/// <summary>
/// Identifies a replica, which is one group's copy on one node, in messages and configurations. Ids are never reused.
/// The value 0 means "no replica".
/// </summary>
public readonly record struct ReplicaId(ulong Value) : IComparable<ReplicaId>
{
    public static readonly ReplicaId None = new(0);
    public int CompareTo(ReplicaId other) => Value.CompareTo(other.Value);
    public static bool operator <(ReplicaId a, ReplicaId b) => a.Value < b.Value;
    public static bool operator >(ReplicaId a, ReplicaId b) => a.Value > b.Value;
    public static bool operator <=(ReplicaId a, ReplicaId b) => a.Value <= b.Value;
    public static bool operator >=(ReplicaId a, ReplicaId b) => a.Value >= b.Value;
    public override string ToString() => Value.ToString(System.Globalization.CultureInfo.InvariantCulture);
}
