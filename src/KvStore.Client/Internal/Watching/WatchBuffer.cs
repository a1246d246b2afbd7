namespace KvStore.Client.Internal.Watching;

/// <summary>
/// The queue between the single consumer of a watch and its producers, one <see cref="RangeWatch"/> per range. Adding
/// never blocks. The size is still bounded, because a producer stops receiving events when the buffer reports that it
/// is full.
/// </summary>
internal sealed class WatchBuffer(int bytesMax)
{
    private const int IdleCapacityMax = 64;

    private readonly Lock _gate = new();
    private readonly Queue<WatchItem> _items = new();
    private readonly List<TaskCompletionSource> _waitingForRoom = [];
    private TaskCompletionSource? _waitingForItem;
    private long _bytes;
    private Exception? _failure;

    /// <returns>
    /// Whether the buffer has room for more items. If not, the producer must stop until <see cref="RoomAsync"/>
    /// completes.
    /// </returns>
    public bool Add(WatchItem item)
    {
        lock (_gate)
        {
            _items.Enqueue(item);
            _bytes += item.Bytes;
            _waitingForItem?.TrySetResult();
            return _bytes < bytesMax;
        }
    }

    /// <summary>
    /// Moves a buffered bookmark to a later position, so that bookmarks do not pile up for a slow consumer. Returns
    /// false if the consumer has already taken the bookmark.
    /// </summary>
    public bool TryAdvance(WatchItem bookmark, WatchPosition position)
    {
        lock (_gate)
        {
            if (!bookmark.IsTaken) bookmark.Position = position;
            return !bookmark.IsTaken;
        }
    }

    /// <summary>
    /// Makes the consumer throw an exception after it has read the buffered items. Only the first exception is kept.
    /// </summary>
    public void Fail(Exception failure)
    {
        lock (_gate)
        {
            _failure ??= failure;
            _waitingForItem?.TrySetResult();
        }
    }

    /// <summary>Waits for the next item. Only one consumer may call this method.</summary>
    public async ValueTask<WatchItem> TakeAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            cancellationToken.ThrowIfCancellationRequested();
            Task arrival;
            lock (_gate)
            {
                if (_items.TryDequeue(out var item))
                {
                    item.IsTaken = true;
                    _bytes -= item.Bytes;
                    if (_bytes <= bytesMax / 2) ResumeProducers();
                    return item;
                }
                if (_failure is not null) throw _failure;
                if (_items.EnsureCapacity(0) > IdleCapacityMax) _items.TrimExcess();
                _waitingForItem = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
                arrival = _waitingForItem.Task;
            }
            await arrival.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Completes when half of the buffer is free.</summary>
    public Task RoomAsync(CancellationToken cancellationToken)
    {
        lock (_gate)
        {
            if (_bytes <= bytesMax / 2) return Task.CompletedTask;
            var room = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            _waitingForRoom.Add(room);
            return room.Task.WaitAsync(cancellationToken);
        }
    }

    private void ResumeProducers()
    {
        foreach (var room in _waitingForRoom) room.TrySetResult();
        _waitingForRoom.Clear();
    }
}
