namespace KvStore.Client.Internal.Watching;

/// <summary>
/// The queue between the single consumer of a watch and its producers, one <see cref="RangeWatch"/> per range. Adding
/// never blocks. The size is still bounded, because a producer stops receiving events when the buffer reports that it
/// is full.
/// </summary>
internal sealed class WatchBuffer(int bytesMax)
{
    private readonly Lock _gate = new();
    private readonly Queue<WatchItem> _items = new();
    private readonly List<TaskCompletionSource> _waitingForRoom = [];
    private TaskCompletionSource? _waitingForItem;
    private long _bytes;
    private Exception? _failure;

    public bool IsEmpty
    {
        get
        {
            lock (_gate) return _items.Count == 0;
        }
    }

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
                    _bytes -= item.Bytes;
                    if (_bytes <= bytesMax / 2) ResumeProducers();
                    return item;
                }
                if (_failure is not null) throw _failure;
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
