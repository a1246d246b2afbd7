using KvStore.Storage.Engine;

namespace KvStore.Node.Watches;

/// <summary>One item in the ordered output of a watch.</summary>
/// <param name="Kind">The kind of the batch.</param>
/// <param name="Events">The events, ordered by revision and then by position within the revision. The events of one
/// revision are never split across batches.</param>
/// <param name="Revision">With this batch, all events of the watch up to this revision have been delivered. It is never
/// lower than in the previous batch.</param>
/// <param name="Error">The reason why the watch has ended, in the final batch.</param>
public sealed record WatchBatch(WatchBatchKind Kind, IReadOnlyList<WatchEvent> Events, Revision Revision,
    NodeError? Error = null)
{
    internal int Bytes { get; init; }
}

/// <summary>The kinds of <see cref="WatchBatch"/>.</summary>
public enum WatchBatchKind
{
    /// <summary>The batch contains at least one event.</summary>
    Events,
    /// <summary>A progress notification, which confirms that there are no further events up to the revision.</summary>
    Bookmark,
    /// <summary>The final batch of the watch.</summary>
    Ended,
}
