using System.ComponentModel;

namespace KvStore.Client.History;

/// <summary>A position in the history of a range.</summary>
/// <param name="Revision">A revision that includes every write with a timestamp before
/// <paramref name="Second"/>.</param>
/// <param name="Second">A time in Unix seconds, or 0 if it is not known yet.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct KvHistoryMark(ulong Revision, long Second)
{
    /// <summary>
    /// An upper bound on the timestamps of the writes up to <see cref="Revision"/>, in Unix seconds. If this value is
    /// less than <see cref="Second"/>, then that time is the bound instead. This value exceeds <see cref="Second"/>
    /// only while a transaction across ranges is open.
    /// </summary>
    public long LatestSecond { get; init; }

    /// <summary>
    /// Whether the range's history may contain revisions that have no write, because a split or a merge skipped them.
    /// If false, every revision has a write.
    /// </summary>
    public bool MaySkipRevisions { get; init; }
}
