using KvStore.StateMachine.Leases;

namespace KvStore.StateMachine.Commands;

/// <summary>
/// The greatest values to which a client may set a counter. Each leaves enough room that counting on cannot overflow.
/// They are checked before a command is proposed, never in apply, so that replicas of different releases agree.
/// </summary>
public static class CounterLimits
{
    /// <summary>For sequence numbers, the number of a proclamation, and the version that a put sets.</summary>
    public const ulong ValueMax = long.MaxValue;

    /// <summary>
    /// For the number above which revisions, fencing tokens and client sessions continue. They stay within a signed
    /// 64-bit integer for 2,000 years at a million per second.
    /// </summary>
    public const ulong StartAboveMax = (1UL << 63) - (1UL << 56);

    /// <summary>For the number above which lease ids continue. It leaves each group 17 billion ids.</summary>
    public const ulong LeaseNumberMax = (1UL << LeaseId.NumberBits) - (1UL << 34);

    /// <summary>The error message for a field whose value exceeds its limit.</summary>
    public static string Exceeded(string field, ulong value, ulong limit) =>
        FormattableString.Invariant($"{field} is {value}; the limit is {limit}, so that the counter cannot overflow");
}
