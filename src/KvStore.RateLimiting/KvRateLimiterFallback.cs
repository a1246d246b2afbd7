namespace KvStore.RateLimiting;

/// <summary>The decision of a rate limiter that cannot reach the cluster.</summary>
public enum KvRateLimiterFallback
{
    /// <summary>Requests are rejected (fail closed), so the limit is never exceeded.</summary>
    Reject,
    /// <summary>Requests are permitted (fail open), so the application stays available.</summary>
    Permit,
}
