using KvStore.StateMachine.Placement;
using KvStore.Storage.Engine;

namespace KvStore.Node.Watches;

/// <summary>
/// The consumer's side of one watch, which is a bounded queue that the node's watch worker fills. When the queue is
/// full, the worker skips the watch, and reads its events from the store again once there is room. A slow consumer
/// therefore does not affect other watches. Thread-safe, for a single consumer.
/// </summary>
public sealed class Watch
{
    private const int StalledChecksMax = 2;

    private readonly Lock _lock = new();
    private readonly Queue<WatchBatch> _queue = new();
    private readonly IWatchSink _sink;
    private readonly WatchBudget _budget;
    private int _bytes;
    /// <summary>The consumer has taken every event at or before this revision.</summary>
    private Revision _taken;
    /// <summary>
    /// The number of calls of <see cref="TryDiscardStalled"/> that found a non-empty queue since the consumer last took
    /// a batch.
    /// </summary>
    private int _stalledChecks;
    /// <summary>Whether the sink has been notified and has not yet found the queue empty.</summary>
    private bool _told;
    /// <summary>Whether the worker has found the queue full and is waiting for room.</summary>
    private bool _starved;
    /// <summary>
    /// Set when the final batch has been queued or the consumer has cancelled. No more batches are added after that.
    /// </summary>
    private bool _closed;

    internal Watch(WatchQuery query, RangeDescriptor range, Revision first, IWatchSink sink, WatchBudget budget) =>
        (Query, Range, First, _sink, _budget) = (query, range, first, sink, budget);

    public WatchQuery Query { get; }
    public RangeDescriptor Range { get; }
    /// <summary>The first revision whose events the watch delivers.</summary>
    public Revision First { get; }

    /// <summary>The range's newest revision when the watch began.</summary>
    public Revision NewestAtStart { get; internal init; }

    internal WatchBudget Budget => _budget;

    /// <summary>The watch worker's state for this watch.</summary>
    internal Watcher? Watcher { get; set; }

    /// <summary>
    /// Called outside any lock when the queue has room again after <see cref="HasRoomOrMarkFull"/> returned false, and
    /// when the consumer cancels.
    /// </summary>
    internal Action? Woken { get; set; }

    /// <summary>Passes a call of <see cref="RequestBookmark"/> to the worker.</summary>
    internal Action<Revision>? BookmarkRequested { private get; set; }

    internal bool IsClosed
    {
        get
        {
            lock (_lock) return _closed;
        }
    }

    internal bool IsEmpty
    {
        get
        {
            lock (_lock) return _queue.Count == 0;
        }
    }

    /// <summary>
    /// Takes the next batch. Returns false if the queue is empty, and the sink is then notified of the next batch.
    /// </summary>
    public bool TryTake(out WatchBatch batch)
    {
        bool hasRoom;
        lock (_lock)
        {
            if (!_queue.TryDequeue(out batch!))
            {
                _told = false;
                return false;
            }
            (_taken, _stalledChecks) = (batch.Revision, 0);
            _bytes -= batch.Bytes;
            _budget.Release(batch.Bytes);
            hasRoom = _starved && _bytes <= _budget.BytesPerWatch / 2;
            if (hasRoom) _starved = false;
        }
        if (hasRoom) Woken?.Invoke();
        return true;
    }

    /// <summary>Asks for a bookmark as soon as the watch has reached a revision that this node has applied.</summary>
    public void RequestBookmark(Revision revision) => BookmarkRequested?.Invoke(revision);

    /// <summary>
    /// Cancels the watch and discards its queue. Only a batch that is being taken concurrently may still be delivered.
    /// </summary>
    public void Cancel()
    {
        lock (_lock)
        {
            if (_closed && _queue.Count == 0) return;
            _closed = true;
            _queue.Clear();
            _budget.Release(_bytes);
            _bytes = 0;
        }
        Woken?.Invoke();
    }

    /// <summary>Whether events may be added. If not, <see cref="Woken"/> is called when there is room again.</summary>
    internal bool HasRoomOrMarkFull()
    {
        lock (_lock)
        {
            if (_bytes == 0 ? !_budget.IsExhausted : _bytes < _budget.BytesPerWatch && _budget.HasRoom) return true;
            _starved = true;
            return false;
        }
    }

    /// <summary>
    /// Returns true, once, if the queue is empty but could not accept events because the node's memory budget was
    /// exhausted. The worker must poll for this state, because the consumer has nothing to take and so would never
    /// trigger <see cref="Woken"/>.
    /// </summary>
    internal bool TryResumeEmpty()
    {
        lock (_lock)
        {
            if (!_starved || _bytes > 0 || _closed) return false;
            _starved = false;
            return true;
        }
    }

    /// <summary>
    /// Replaces the queue by an error if the consumer has taken nothing during several calls. The watch then ends at
    /// the last revision that was taken, so that it can be resumed without a gap.
    /// </summary>
    internal bool TryDiscardStalled()
    {
        lock (_lock)
        {
            if (_queue.Count == 0 || ++_stalledChecks <= StalledChecksMax) return false;
            _queue.Clear();
            _budget.Release(_bytes);
            (_bytes, _closed) = (0, true);
            // The sink needs no new notification. It was already notified, because the queue was not empty.
            _queue.Enqueue(new WatchBatch(WatchBatchKind.Ended, [], _taken,
                _budget.Interruption("the client has not read the events of this watch for seconds")));
            return true;
        }
    }

    /// <summary>Adds a batch, or drops it if the watch is closed. Only the watch worker calls it.</summary>
    internal void Add(WatchBatch batch)
    {
        bool tell;
        lock (_lock)
        {
            if (_closed) return;
            _queue.Enqueue(batch);
            _bytes += batch.Bytes;
            _budget.Take(batch.Bytes);
            _closed = batch.Kind == WatchBatchKind.Ended;
            tell = !_told;
            _told = true;
        }
        if (tell) _sink.OnBatchAvailable(this);
    }
}
