using KvStore.StateMachine.Leases;

namespace KvStore.StateMachine.Commands;

/// <summary>
/// The maximum values to which a client may set a counter. Each leaves enough headroom that further increments cannot
/// overflow. The limits are checked before a command is proposed, never in apply, so that replicas of different
/// releases agree.
/// </summary>
public static class CounterLimits
{
    /// <summary>The limit for sequence numbers, proclamation numbers, and the version that a put sets.</summary>
    public const ulong ValueMax = long.MaxValue;

    /// <summary>
    /// The limit for the starting value of revisions, fencing tokens and client session ids. At a million increments
    /// per second, they stay within a signed 64-bit integer for 2,000 years.
    /// </summary>
    public const ulong StartAboveMax = (1UL << 63) - (1UL << 56);

    /// <summary>The limit for the starting value of lease numbers. It leaves each group 17 billion ids.</summary>
    public const ulong LeaseNumberMax = (1UL << LeaseId.NumberBits) - (1UL << 34);

    /// <summary>The error message for a field whose value exceeds its limit.</summary>
    public static string Exceeded(string field, ulong value, ulong limit) =>
        FormattableString.Invariant($"{field} is {value}; the limit is {limit}, so that the counter cannot overflow");
}
