namespace KvStore.Shared.Writes;

/// <summary>
/// Limits the writes of a bulk operation that are in flight, and takes their results in the order in which they were
/// added. A failure is thrown only when no write is in flight any more, and it is that of the earliest failed write.
/// Not thread-safe.
/// </summary>
/// <param name="hasRoom">Whether another write may start, given the number and the bytes of those in flight.</param>
internal sealed class SlidingWindow(Func<int, long, bool> hasRoom)
{
    private readonly Queue<(Task Write, long Bytes, Action? OnWritten)> _inFlight = new();
    private long _bytes;

    /// <summary>Waits until another write may start. An empty window always has room.</summary>
    public async ValueTask WaitForRoomAsync()
    {
        while (_inFlight.TryPeek(out var oldest) && (oldest.Write.IsCompleted || !hasRoom(_inFlight.Count, _bytes)))
            await TakeOldestAsync().ConfigureAwait(false);
    }

    /// <param name="onWritten">Runs if the write succeeds, within a later call of this window.</param>
    public void Add(Task write, long bytes, Action? onWritten = null)
    {
        _inFlight.Enqueue((write, bytes, onWritten));
        _bytes += bytes;
    }

    /// <summary>Waits until no write is in flight.</summary>
    public async Task DrainAsync()
    {
        while (_inFlight.Count > 0) await TakeOldestAsync().ConfigureAwait(false);
    }

    private async Task TakeOldestAsync()
    {
        var oldest = _inFlight.Peek().Write;
        do
        {
            var (write, bytes, onWritten) = _inFlight.Dequeue();
            await write.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            _bytes -= bytes;
            if (write.IsCompletedSuccessfully) onWritten?.Invoke();
        }
        while (!oldest.IsCompletedSuccessfully && _inFlight.Count > 0);
        await oldest.ConfigureAwait(false);
    }
}
