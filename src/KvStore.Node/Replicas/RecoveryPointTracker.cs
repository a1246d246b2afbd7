using KvStore.Node.Peer;
using KvStore.Raft;

namespace KvStore.Node.Replicas;

/// <summary>
/// Estimates when a replica last had everything that its group had committed, and records the group's peak write rate.
/// Operators need both to assess the data loss of a recovery; no decision depends on them. The replica's loop writes
/// them.
/// </summary>
internal sealed class RecoveryPointTracker
{
    private static readonly TimeSpan RateInterval = TimeSpan.FromSeconds(1);

    private long _wholeAt = long.MinValue;
    private long _writesPerSecondMax;
    /// <summary>
    /// The oldest commit index from a leader that this replica has not reached yet, with its arrival time.
    /// </summary>
    private (LogIndex Commit, MonotonicTime At)? _told;
    private (ulong Revisions, MonotonicTime At)? _counted;

    /// <summary>When the replica was last up to date, or null if it has not been since the node started.</summary>
    public MonotonicTime? WholeAt => Volatile.Read(ref _wholeAt) is var at and not long.MinValue ? new(at) : null;

    /// <summary>The writes in the busiest second since the node started.</summary>
    public long WritesPerSecondMax => Volatile.Read(ref _writesPerSecondMax);

    public void Hear(GroupMessage message, MonotonicTime now)
    {
        if (message.LeaderCommit > 0) _told ??= (new LogIndex(message.LeaderCommit), now);
    }

    public void Tick(GroupReplica replica, MonotonicTime? leadershipConfirmedAt, MonotonicTime now)
    {
        if (_told is { } told && replica.Commit >= told.Commit)
        {
            Volatile.Write(ref _wholeAt, told.At.Nanoseconds);
            _told = null;
        }
        if (leadershipConfirmedAt is { } confirmed) Volatile.Write(ref _wholeAt, confirmed.Nanoseconds);
        if (replica.HasCaughtUp && !(now - _counted?.At < RateInterval)) Count(replica, now);
    }

    private void Count(GroupReplica replica, MonotonicTime now)
    {
        if (replica.Machine?.Owned.All is not { } ranges) return;
        var (revisions, history) = (0UL, 0UL);
        foreach (var range in ranges)
        {
            var compacted = range.Store.CompactRevision.Value;
            revisions += range.Store.Revision.Value;
            history += range.Store.Revision.Value - compacted;
        }
        if (_counted is { } before && revisions > before.Revisions)
        {
            // Cap the count at the number of revisions in the history. A restore skips revision numbers, and those must
            // not count as writes.
            var rate = Math.Min(revisions - before.Revisions, history) / (now - before.At).TotalSeconds;
            Volatile.Write(ref _writesPerSecondMax, Math.Max(_writesPerSecondMax, (long)Math.Ceiling(rate)));
        }
        _counted = (revisions, now);
    }
}
