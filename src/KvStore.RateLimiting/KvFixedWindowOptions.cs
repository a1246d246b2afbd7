using KvStore.Client;
using KvStore.Client.Leases;
using KvStore.Shared;

namespace KvStore.RateLimiting;

/// <summary>
/// Options of a <see cref="KvFixedWindowRateLimiter"/>. All instances must use the same options for the same name.
/// </summary>
public sealed record KvFixedWindowOptions
{
    /// <summary>The number of permits per window, at least 1.</summary>
    public required int PermitLimit { get; init; }

    /// <summary>The length of a window, from 1 ms to 9,000,000,000 s.</summary>
    public required TimeSpan Window { get; init; }

    /// <summary>
    /// The decision when the cluster is unavailable, or refuses writes because of a full disk or a storage quota. The
    /// default is to reject.
    /// </summary>
    public KvRateLimiterFallback Fallback { get; init; }

    /// <summary>
    /// The timeout of each call to the cluster, after which <see cref="Fallback"/> applies. The default is 5 s.
    /// </summary>
    public TimeSpan Timeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>The prefix of all keys, which must end with <c>/</c>. The default is <c>ratelimits/</c>.</summary>
    public string Prefix { get; init; } = "ratelimits/";

    /// <summary>The name of a client that <c>AddKeyedKvStoreClient</c> added, or null for the unnamed client.</summary>
    public string? ClientName { get; init; }

    internal void Validate()
    {
        if (PermitLimit < 1)
            throw new KvInvalidArgumentException($"PermitLimit is {PermitLimit}; it must be at least 1.");
        if (Window < TimeSpan.FromMilliseconds(1) || Window > KvLeases.TimeToLiveMax)
            throw new KvInvalidArgumentException($"Window is {Window}; it must be from 1 ms to 9,000,000,000 s.");
        if (Timeout <= TimeSpan.Zero)
            throw new KvInvalidArgumentException($"Timeout is {Timeout}; it must be greater than 0.");
        KeyPrefix.Validate(Prefix);
    }
}
