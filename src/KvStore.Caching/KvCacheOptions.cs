namespace KvStore.Caching;

/// <summary>Options of a <see cref="KvDistributedCache"/>.</summary>
public sealed class KvCacheOptions
{
    /// <summary>The prefix of all keys, which must end with <c>/</c>. The default is <c>cache/</c>.</summary>
    public string Prefix { get; set; } = "cache/";

    /// <summary>The name of a client that <c>AddKeyedKvStoreClient</c> added, or null for the unnamed client.</summary>
    public string? ClientName { get; set; }

    /// <summary>
    /// How long an entry may outlive its sliding expiration, as a fraction of that expiration from 0 to 1. The default
    /// is 0.05. This extra time is added to the entry's TTL. Extending the TTL is a replicated write, so a read extends
    /// it only after the extra time has been used up. With 0, every read of a sliding entry causes a write.
    /// </summary>
    public double SlidingExpirationTolerance { get; set; } = 0.05;

    /// <summary>
    /// How long a read waits for the write that extends a sliding entry. If that write fails, the read still returns
    /// the entry, and later reads do not wait until an extension has succeeded again. The default is 1 s.
    /// </summary>
    public TimeSpan ExtensionTimeout { get; set; } = TimeSpan.FromSeconds(1);
}
