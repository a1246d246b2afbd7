namespace KvStore.Client;

/// <summary>Why the cluster deleted a key by itself.</summary>
public enum KvDeletionCause
{
    /// <summary>
    /// The event is a put, or a request deleted the key. Standbys record no other cause.
    /// </summary>
    None,
    /// <summary>The key's TTL, which <see cref="KvWriteOptions.TimeToLive"/> sets, elapsed.</summary>
    Expired,
    /// <summary>
    /// The key's lease expired or was revoked. This includes the lease that <c>PutAsync(key, value, timeToLive)</c>
    /// grants.
    /// </summary>
    LeaseEnded,
}
