using System.ComponentModel;

namespace KvStore.Client.History;

/// <summary>A write to one key.</summary>
/// <param name="Entry">The entry after the write. Its version is 0 if the key was deleted.</param>
/// <param name="Second">The time at which the write was proposed, in Unix seconds by the leader's clock. It never
/// decreases within a range.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct KvChange(KvEntry Entry, long Second)
{
    /// <summary>
    /// If the write set a TTL that had elapsed when the change was read: how long ago it elapsed. Otherwise zero.
    /// </summary>
    public TimeSpan Overdue { get; init; }
}
