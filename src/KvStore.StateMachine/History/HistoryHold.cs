using KvStore.Storage.Engine;

namespace KvStore.StateMachine.History;

/// <summary>How far a continuous backup has saved a range: history after that is not compacted.</summary>
/// <param name="Name">The backup's.</param>
/// <param name="Log">Its chain of saved writes, which has been held since it was begun.</param>
/// <param name="Run">Who saves. Only grows, so that one who was replaced moves nothing.</param>
/// <param name="Saved">Only grows; at least the range's compaction revision unless the hold is lost.</param>
/// <param name="SavedSecond">The newest moment that the backup says it can restore, in Unix time.</param>
/// <param name="IsLost">History went that was not saved. It holds nothing, and stays to be seen.</param>
internal sealed record HistoryHold(string Name, ulong Log, ulong Run, Revision Saved, ulong SavedSecond, bool IsLost)
{
    /// <summary>Whether the backup can continue after a hand-off. Any other live hold prevents hand-offs.</summary>
    public bool FollowsMoves { get; init; }

    /// <summary>Whether the backup saves all keyspaces, so that a new keyspace inherits the hold.</summary>
    public bool FollowsKeyspaces { get; init; }
}
