using KvStore.Backup.Files;
using KvStore.Client.Leases;

namespace KvStore.Backup.Restores;

/// <summary>
/// Selects the saved keys whose TTL or lease has elapsed, and counts them. A lease counts as not renewed after the
/// recovery point. Thread-safe.
/// </summary>
/// <param name="started">The time at which the first run of the restore began.</param>
/// <param name="recoveryPoint">The recovery point, or null for a full backup without a log.</param>
/// <param name="finished">When the full backup finished.</param>
internal sealed class ExpiredKeyFilter(DateTimeOffset started, DateTimeOffset? recoveryPoint, DateTimeOffset finished)
{
    private long _count;

    public DateTimeOffset Started => started;

    /// <summary>The number of keys that <see cref="CountIfExpired"/> has selected.</summary>
    public long Count => Interlocked.Read(ref _count);

    /// <summary>Returns the latest time at which a key expires, or null if it does not expire.</summary>
    /// <param name="entry">The key.</param>
    /// <param name="lease">The newest record of the key's lease, or null if the backup has none.</param>
    public DateTimeOffset? DeadlineOf(BackupEntry entry, BackupLease? lease)
    {
        if (entry.Lease is null) return entry.Expires;
        if (lease is null) return entry.Expires ?? DeadlineOf(lease);

        // The lease that a put has created for its own key is not renewed.
        return entry.Expires is null ? DeadlineOf(lease) : After(lease, lease.RemainingAt(StartOf(lease)));
    }

    /// <summary>Returns the latest time at which a renewable lease expires, also if the backup lacks it.</summary>
    public DateTimeOffset DeadlineOf(BackupLease? lease)
    {
        if (lease is null) return (recoveryPoint ?? finished) + Restorer.UnknownLeaseTtl;

        // The log records no renewals, so there may have been one just before the recovery point.
        var mayBeRenewed = lease.At < StartOf(lease);
        return After(lease, mayBeRenewed ? TimeSpan.FromMilliseconds(lease.TtlMs) : lease.RemainingAt(StartOf(lease)));
    }

    /// <summary>Counts a key if its deadline has passed, and returns whether it has.</summary>
    public bool CountIfExpired(DateTimeOffset? deadline, DateTimeOffset now)
    {
        if (deadline is null || deadline > now) return false;

        Interlocked.Increment(ref _count);
        return true;
    }

    private DateTimeOffset StartOf(BackupLease lease) => recoveryPoint ?? lease.At;

    private DateTimeOffset After(BackupLease lease, TimeSpan remaining) =>
        StartOf(lease) + (remaining < KvLeases.TimeToLiveMax ? remaining : KvLeases.TimeToLiveMax);
}
