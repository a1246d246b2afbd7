namespace KvStore.Backup;

/// <summary>The next events of a change feed. A transaction can span several batches, but never a checkpoint.</summary>
/// <param name="Events">The changes, in commit order for each key. Different keys have no defined order.</param>
/// <param name="Checkpoint">
/// The position after the events if they complete a consistent state, or null if more events must follow first. Commit
/// the position together with the effects of all events since the previous checkpoint.
/// </param>
public sealed record KvChangeFeedBatch(IReadOnlyList<KvChangeFeedEvent> Events, KvChangeFeedPosition? Checkpoint)
{
    /// <summary>
    /// Whether the batch begins a load of the stored state. Empty the copy before you apply its events, because a load
    /// has no deletions for the keys that an earlier or interrupted load has left there.
    /// </summary>
    public bool Reset { get; init; }
}
