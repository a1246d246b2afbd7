using KvStore.Client;

namespace KvStore.Backup;

/// <summary>A change to one key, or a key of the stored state with which a change feed starts.</summary>
/// <param name="Kind">A put or a deletion. An expiry and a range deletion cause one deletion per key.</param>
/// <param name="Key">The full key.</param>
/// <param name="Value">The new value, which is empty for a deletion.</param>
public sealed record KvChangeFeedEvent(KvWatchEventKind Kind, KvBytes Key, KvBytes Value)
{
    /// <summary>The key's new version, or 0 for a deletion.</summary>
    public ulong Version { get; init; }

    /// <summary>The revision of the change, which grows for each key. It is 0 for the stored state.</summary>
    public ulong Revision { get; init; }

    /// <summary>The second in which the change was written, or null for the stored state.</summary>
    public DateTimeOffset? Time { get; init; }

    /// <summary>When the key's TTL elapses, by the clock of the backup process, or null if it has no TTL.</summary>
    public DateTimeOffset? Expires { get; init; }

    /// <inheritdoc cref="KvWatchEvent.Cause"/>
    public KvDeletionCause Cause { get; init; }

    /// <summary>The key's lease, or none.</summary>
    public KvLeaseId Lease { get; init; }
}
