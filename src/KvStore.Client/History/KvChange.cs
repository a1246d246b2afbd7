using System.ComponentModel;

namespace KvStore.Client.History;

/// <summary>One write to one key.</summary>
/// <param name="Entry">As the write left it; with version 0 when it was deleted.</param>
/// <param name="Second">In which it was proposed: Unix time by the leader's clock, never going back in a range.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct KvChange(KvEntry Entry, long Second)
{
    /// <summary>
    /// If the write set a TTL that had elapsed when the change was read: how long ago it elapsed. Otherwise zero.
    /// </summary>
    public TimeSpan Overdue { get; init; }
}
