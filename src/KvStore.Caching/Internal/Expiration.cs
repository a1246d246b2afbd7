using KvStore.Client.Leases;
using Microsoft.Extensions.Caching.Distributed;

namespace KvStore.Caching.Internal;

/// <summary>When a cache entry expires. An entry with neither limit never expires.</summary>
internal readonly record struct Expiration(DateTimeOffset? Absolute, TimeSpan? Sliding)
{
    /// <exception cref="ArgumentOutOfRangeException">The absolute expiration is not in the future.</exception>
    public static Expiration From(DistributedCacheEntryOptions options, DateTimeOffset now)
    {
        if (options.AbsoluteExpiration <= now)
            throw new ArgumentOutOfRangeException(nameof(options), options.AbsoluteExpiration,
                $"AbsoluteExpiration must be later than the current time, {now:O}.");
        if (options.AbsoluteExpirationRelativeToNow is not { } relative)
            return new(options.AbsoluteExpiration, options.SlidingExpiration);
        return new(relative < DateTimeOffset.MaxValue - now ? now + relative : null, options.SlidingExpiration);
    }

    /// <summary>How long an entry that is accessed now must remain readable, or null if there is no limit.</summary>
    public TimeSpan? Lifetime(DateTimeOffset now)
    {
        var untilAbsolute = Absolute - now;
        return Sliding is null || untilAbsolute < Sliding ? untilAbsolute : Sliding;
    }

    /// <summary>
    /// Returns the TTL for an entry that is written now. Returns null if the entry never expires, or if its lifetime
    /// exceeds the longest TTL that the cluster supports (285 years).
    /// </summary>
    public TimeSpan? TimeToLive(DateTimeOffset now, double tolerance)
    {
        if (Lifetime(now) is not { } lifetime) return null;
        var seconds = lifetime.TotalSeconds + (Sliding is null ? 0 : lifetime.TotalSeconds * tolerance);
        if (seconds >= KvLeases.TimeToLiveMax.TotalSeconds) return null;
        return Sliding is null ? lifetime : lifetime + lifetime * tolerance;
    }
}
