using System.ComponentModel;

namespace KvStore.Client.History;

/// <summary>A write to one key.</summary>
/// <param name="Entry">The entry after the write. Its version is 0 if the key was deleted.</param>
/// <param name="Second">The time at which the write was proposed, in Unix seconds by the leader's clock. It never
/// decreases for one key, and all writes of a transaction have the same time.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct KvChange(KvEntry Entry, long Second)
{
    /// <summary>
    /// The time since the write's TTL expired, measured when the change was read. It is zero if the write set no TTL or
    /// the TTL had not expired.
    /// </summary>
    public TimeSpan Overdue { get; init; }

    /// <summary>
    /// The lowest <see cref="Second"/> among this write and all later writes that the same read call returns. It can be
    /// lower than this write's time, because transactions across ranges may commit out of time order. A node of a
    /// release without such transactions reports 0, and its writes are always in time order.
    /// </summary>
    public long EarliestSecond { get; init; }

    /// <summary>If false, the write is certainly not part of a transaction across ranges.</summary>
    public bool MaySpanRanges { get; init; }

    /// <inheritdoc cref="KvWatchEvent.Cause"/>
    public KvDeletionCause Cause { get; init; }
}
