namespace KvStore.Node.Workers;

/// <summary>
/// A worker's queue of items from other threads. It swaps two lists under a short lock, so that posting allocates
/// nothing. A post wakes the worker only if no wake-up is pending.
/// </summary>
internal sealed class Inbox<T>(IWakeup wakeup)
{
    private readonly Lock _lock = new();
    private List<T> _filling = [];
    private List<T> _draining = [];

    /// <summary>
    /// Whether a wake-up was sent since the last <see cref="Drain"/>. The pending run will also find later items.
    /// </summary>
    private bool _woken;

    public void Post(T item)
    {
        lock (_lock)
        {
            _filling.Add(item);
            if (_woken) return;
            _woken = true;
        }
        wakeup.Wake();
    }

    /// <summary>
    /// Posts an item that can wait until the worker runs for another reason, at the latest on its own timer.
    /// </summary>
    public void PostWithoutWaking(T item)
    {
        lock (_lock) _filling.Add(item);
    }

    /// <summary>
    /// Returns all items posted so far, in order. The inbox owns the list and clears it in the next call. Only the
    /// worker calls this method.
    /// </summary>
    public List<T> Drain()
    {
        _draining.Clear();
        lock (_lock)
        {
            _woken = false;
            (_filling, _draining) = (_draining, _filling);
        }
        return _draining;
    }
}
