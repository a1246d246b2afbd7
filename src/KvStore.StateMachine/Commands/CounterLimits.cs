namespace KvStore.StateMachine.Commands;

/// <summary>
/// The greatest values to which a client may set a counter. Each leaves enough room that counting on cannot overflow.
/// They are checked before a command is proposed, never in apply, so that replicas of different releases agree.
/// </summary>
public static class CounterLimits
{
    /// <summary>For the sequence number of a write and the version that a put sets.</summary>
    public const ulong ValueMax = long.MaxValue;

    /// <summary>The error message for a field whose value exceeds its limit.</summary>
    public static string Exceeded(string field, ulong value, ulong limit) =>
        FormattableString.Invariant($"{field} is {value}; the limit is {limit}, so that the counter cannot overflow");
}
