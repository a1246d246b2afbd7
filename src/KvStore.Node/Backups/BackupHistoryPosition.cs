using KvStore.Storage.Engine;

namespace KvStore.Node.Backups;

/// <summary>The current end of a range's history, as reported to a continuous backup.</summary>
/// <param name="Revision">A revision that includes every write with a timestamp before
/// <paramref name="Second"/>.</param>
/// <param name="Second">The time, in Unix seconds, up to which the history is complete. It does not advance past the
/// timestamp of an open transaction, and is 0 while unknown.</param>
internal readonly record struct BackupHistoryPosition(Revision Revision, ulong Second)
{
    /// <summary>An upper bound for the timestamps of all writes up to <see cref="Revision"/>.</summary>
    public ulong LatestSecond { get; init; }
}
