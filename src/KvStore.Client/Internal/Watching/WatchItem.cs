namespace KvStore.Client.Internal.Watching;

/// <summary>
/// A batch of events from one range of a watch, buffered for the consumer. An item without events is a bookmark, which
/// only reports progress. Only the <see cref="WatchBuffer"/> changes an item.
/// </summary>
internal sealed class WatchItem(WatchPosition position, IReadOnlyList<KvWatchEvent> events, int bytes)
{
    public WatchPosition Position { get; set; } = position;

    public IReadOnlyList<KvWatchEvent> Events => events;

    public int Bytes => bytes;

    public bool IsTaken { get; set; }
}
