using KvStore.Client.Leases;

namespace KvStore.Client.Internal;

/// <summary>Converts a key's TTL between the public API and the protocol, in which 0 ms means no TTL.</summary>
internal static class KeyTtl
{
    /// <summary>Converts a TTL to milliseconds. It rounds up, so that a key never expires early.</summary>
    /// <exception cref="KvInvalidArgumentException">The TTL is not positive or is too long.</exception>
    public static ulong ToMilliseconds(TimeSpan timeToLive) =>
        timeToLive > TimeSpan.Zero && timeToLive <= KvLeases.TimeToLiveMax
            ? (ulong)((timeToLive.Ticks - 1) / TimeSpan.TicksPerMillisecond + 1)
            : throw new KvInvalidArgumentException(
                $"The key's TTL is {timeToLive}; it must be greater than 0 and at most 9,000,000,000 s.");

    public static TimeSpan? FromMilliseconds(ulong milliseconds) => milliseconds == 0
        ? null
        : TimeSpan.FromMilliseconds((long)Math.Min(milliseconds, (ulong)KvLeases.TimeToLiveMax.TotalMilliseconds));
}
