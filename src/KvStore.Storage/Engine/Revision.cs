namespace KvStore.Storage.Engine;

/// <summary>
/// A range's write counter. It starts at 0 and is incremented by each transaction that changes the range. Revisions of
/// different ranges are not comparable.
/// </summary>
public readonly record struct Revision(ulong Value) : IComparable<Revision>
{
    public static readonly Revision Zero = new(0);
    public Revision Next => new(Value + 1);
    public int CompareTo(Revision other) => Value.CompareTo(other.Value);
    public static bool operator <(Revision a, Revision b) => a.Value < b.Value;
    public static bool operator >(Revision a, Revision b) => a.Value > b.Value;
    public static bool operator <=(Revision a, Revision b) => a.Value <= b.Value;
    public static bool operator >=(Revision a, Revision b) => a.Value >= b.Value;
    public override string ToString() => Value.ToString(System.Globalization.CultureInfo.InvariantCulture);
}
