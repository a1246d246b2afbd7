namespace KvStore.StateMachine.Expiry;

/// <summary>
/// Converts between a TTL in milliseconds and a deadline in key time (microseconds). A deadline is meaningful only in
/// its own group, so a key that leaves the group carries its remaining TTL. Rounding never shortens a TTL.
/// </summary>
public static class KeyTtl
{
    /// <summary>The longest TTL, about 285 years. It must never change, because apply checks it.</summary>
    public const ulong MillisecondsMax = 9_000_000_000_000;

    /// <summary>A deadline that key time never reaches.</summary>
    public const ulong Never = ulong.MaxValue;

    private const ulong MicrosecondsPerMillisecond = 1000;

    /// <summary>The remaining TTL, rounded up and at least 1; 0 if there is no deadline.</summary>
    public static ulong RemainingMilliseconds(ulong deadline, ulong now) =>
        deadline == 0 ? 0
        : deadline <= now ? 1
        : Math.Min((deadline - now - 1) / MicrosecondsPerMillisecond + 1, MillisecondsMax);

    /// <summary>How long ago the deadline passed, rounded down; 0 if it has not passed or there is none.</summary>
    public static ulong OverdueMilliseconds(ulong deadline, ulong now) =>
        deadline == 0 || deadline >= now ? 0 : (now - deadline) / MicrosecondsPerMillisecond;

    internal static ulong DeadlineAfter(ulong milliseconds, ulong now) =>
        milliseconds > (Never - now) / MicrosecondsPerMillisecond
            ? Never : now + milliseconds * MicrosecondsPerMillisecond;
}
