namespace KvStore.Client.Internal.Watching;

/// <summary>
/// A batch of events from one range of a watch, buffered for the consumer. An item without events is a bookmark, which
/// only reports progress.
/// </summary>
internal sealed record WatchItem(WatchPosition Position, IReadOnlyList<KvWatchEvent> Events, int Bytes);
