using KvStore.Storage.Engine;

namespace KvStore.Node.Backups;

/// <summary>How far the history of a range has come, as a continuous backup sees it.</summary>
/// <param name="Revision">Every write that is dated before <paramref name="Second"/> is at or before it.</param>
/// <param name="Second">It stays at the date of an open transaction, and is 0 while nothing is known.</param>
internal readonly record struct HoldPosition(Revision Revision, ulong Second)
{
    /// <summary>No write up to <see cref="Revision"/> has a later date.</summary>
    public ulong LatestSecond { get; init; }
}
