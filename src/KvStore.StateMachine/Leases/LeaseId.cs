using KvStore.Raft;

namespace KvStore.StateMachine.Leases;

/// <summary>
/// The id of a lease. An id that a group assigns is never reused. Its upper bits identify the group that owns the
/// lease, and its lower bits are a per-group number that starts at 1. It is positive as a signed 64-bit integer. An id
/// that a caller chose through the etcd API does not encode an owner, so only the granting group knows that lease.
/// </summary>
public readonly record struct LeaseId(ulong Value) : IComparable<LeaseId>
{
    /// <summary>
    /// The width of the per-group number. At 10,000 leases per second, a group's ids last for 27 years.
    /// </summary>
    internal const int NumberBits = 43;
    private const ulong GroupMax = (1UL << (63 - NumberBits)) - 1;

    public static readonly LeaseId None;

    public bool IsNone => Value == 0;

    /// <summary>The group that owns the lease. Valid only for an id that a group assigned.</summary>
    public GroupId Owner => new(Value >> NumberBits);

    /// <summary>Whether the number fits into the per-group bits of a lease id.</summary>
    public static bool HasRoomFor(ulong number) => number < 1UL << NumberBits;

    public static LeaseId Given(GroupId owner, ulong number)
    {
        Invariant.That(owner.Value <= GroupMax && number is > 0 and < 1UL << NumberBits,
            "a lease id has room for its group and number");
        return new LeaseId((owner.Value << NumberBits) | number);
    }

    public int CompareTo(LeaseId other) => Value.CompareTo(other.Value);

    public override string ToString() => Value.ToString(System.Globalization.CultureInfo.InvariantCulture);
}
