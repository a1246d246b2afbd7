namespace KvStore.StateMachine.Leases;

/// <summary>
/// The limits for leases. Except for the size of the lease table, they must never change, because apply checks them and
/// all replicas must agree.
/// </summary>
public static class LeaseLimits
{
    /// <summary>The minimum TTL. A shorter lease would not survive a leader election.</summary>
    public static readonly TimeSpan TimeToLiveMin = TimeSpan.FromSeconds(1);
    /// <summary>The maximum TTL, about 285 years, as in etcd.</summary>
    public static readonly TimeSpan TimeToLiveMax = TimeSpan.FromSeconds(9_000_000_000);
    /// <summary>
    /// The default limit on the total size of a group's leases and attached keys, in bytes. A grant can change the
    /// limit.
    /// </summary>
    public const ulong TableBytesMaxDefault = 256UL << 20;

    /// <summary>
    /// The maximum number of leases that one entry ends, and of attached keys that one entry deletes. A mass expiry is
    /// spread over several entries, so that writes can proceed in between.
    /// </summary>
    public const int EndsPerEntryMax = 1000;
    /// <summary>The maximum number of leases in one command.</summary>
    public const int LeasesPerCommandMax = 1000;
    /// <summary>
    /// How long a group keeps its record of another group's lease while it waits for that group to confirm the lease.
    /// Measured in group time.
    /// </summary>
    internal const ulong PendingMicroseconds = 60_000_000;
    /// <summary>
    /// A new leader extends each lease of an etcd keyspace to its full TTL, but at most to this duration. Without the
    /// limit, long leases would never expire in a cluster whose leaders change occasionally.
    /// </summary>
    internal const ulong ExtensionMicrosecondsMax = 300_000_000;

    /// <summary>
    /// The bytes that a lease, an attached key (in addition to its length) and a registered group count towards the
    /// size limit of the lease table.
    /// </summary>
    internal const long LeaseBytes = 256, KeyBytes = 128, UserBytes = 48;
}
