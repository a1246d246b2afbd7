namespace KvStore.Storage.Engine;

/// <summary>
/// Identifies a range incarnation, which is the period that a range spends in one group. The value is the Raft log
/// index that created, split off or staged the range, and is never reused.
/// </summary>
public readonly record struct RangeIncarnation(ulong Value) : IComparable<RangeIncarnation>
{
    public int CompareTo(RangeIncarnation other) => Value.CompareTo(other.Value);
}
