namespace KvStore.StateMachine;

/// <summary>The id of a range. Ids are never reused.</summary>
public readonly record struct RangeId(ulong Value) : IComparable<RangeId>
{
    public int CompareTo(RangeId other) => Value.CompareTo(other.Value);
    public override string ToString() => Value.ToString(System.Globalization.CultureInfo.InvariantCulture);
}
