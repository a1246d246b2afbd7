using KvStore.Raft;
using KvStore.Storage.Engine;

namespace KvStore.Node.Watches;

/// <summary>The watch worker's state for one watch. Only that worker accesses it.</summary>
internal sealed class Watcher(Watch watch, ulong number, WriteCursor cursor, MonotonicTime cursorExpires)
    : IWatchMatcher
{
    /// <summary>A larger list is freed after each batch, because no budget counts it.</summary>
    private const int IdleCapacityMax = 16;

    private readonly List<WatchEvent> _gathered = [];

    public Watch Watch { get; } = watch;
    /// <summary>An id that is unique in this process.</summary>
    public ulong Number { get; } = number;
    public WatcherState State { get; set; } = WatcherState.Behind;
    /// <summary>Whether the watcher is in the worker's queue of lagging watchers.</summary>
    public bool IsQueued { get; set; }

    /// <summary>
    /// The revision up to which all events have been delivered. A live watcher uses the feed's position instead.
    /// </summary>
    public Revision Position { get; set; } = cursor.Position;

    /// <summary>
    /// Reads the events that the watcher has missed. It is null while the watcher is live, and if its pin on history
    /// expired while the queue was full.
    /// </summary>
    public WatchReader? Reader { get; set; } = new(cursor);
    public MonotonicTime ReaderExpires { get; set; } = cursorExpires;

    /// <summary>The minimum revision of a requested bookmark, or null if none is pending.</summary>
    public Revision? ProgressWanted { get; set; }
    public MonotonicTime LastSentAt { get; set; }

    bool IWatchMatcher.GoesOn => Watch.HasRoomOrMarkFull();

    public bool HasGathered => _gathered.Count > 0;

    public void Gather(WatchEvent happened) => _gathered.Add(happened);

    /// <summary>Removes the collected events and returns them as one batch.</summary>
    public WatchBatch TakeGathered(Revision through)
    {
        var events = _gathered.ToArray();
        _gathered.Clear();
        if (_gathered.Capacity > IdleCapacityMax) _gathered.Capacity = 0;
        return new WatchBatch(WatchBatchKind.Events, events, through) { Bytes = events.Sum(e => e.Bytes) };
    }

    public void DropReader()
    {
        Reader?.Dispose();
        Reader = null;
        _gathered.Clear();
    }

    void IWatchMatcher.Match(ReadOnlySpan<byte> key, bool isTombstone, List<Watcher> found)
    {
        if (Watch.Query.Wants(isTombstone) && Watch.Query.Covers(key)) found.Add(this);
    }

    void IWatchMatcher.Deliver(Watcher watcher, WatchBatch batch)
    {
        Watch.Add(batch);
        Position = batch.Revision;
    }
}

/// <summary>How a watcher gets its events.</summary>
internal enum WatcherState
{
    /// <summary>
    /// The watcher is at the feed's position, and receives each write together with the other live watchers.
    /// </summary>
    Live,
    /// <summary>The watcher reads with its own cursor until it reaches the feed's position.</summary>
    Behind,
    /// <summary>The watcher's queue is full, so it waits for its consumer.</summary>
    Starved,
    /// <summary>The watcher has been removed.</summary>
    Gone,
}
