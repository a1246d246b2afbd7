namespace KvStore.Node.Watches;

/// <summary>
/// Selects the watchers for the writes that a <see cref="WatchReader"/> reads, and receives their events.
/// </summary>
internal interface IWatchMatcher
{
    /// <summary>
    /// Adds the watchers that match a write. Their order is deterministic, and depends only on their numbers and keys.
    /// </summary>
    void Match(ReadOnlySpan<byte> key, bool isTombstone, List<Watcher> found);

    /// <summary>
    /// Delivers the events of complete revisions to a watcher. The cursor has not moved past them yet.
    /// </summary>
    void Deliver(Watcher watcher, WatchBatch batch);

    /// <summary>
    /// Whether to continue reading after a delivery. If not, the reader stops at the last delivered revision.
    /// </summary>
    bool GoesOn { get; }
}
