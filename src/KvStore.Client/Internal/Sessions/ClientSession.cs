namespace KvStore.Client.Internal.Sessions;

/// <summary>
/// A client session in one group. It assigns sequence numbers to writes, so that a retried write is applied only once.
/// Thread-safe.
/// </summary>
internal sealed class ClientSession(ulong home, ulong group, ulong index)
{
    private readonly Lock _gate = new();
    private bool[] _released = new bool[64];
    private ulong _next = 1;
    /// <summary>
    /// The lowest sequence number whose result the client still awaits. The state machine discards the results of lower
    /// numbers, so this value must never advance past a write that may be sent again.
    /// </summary>
    private ulong _lowestAwaited = 1;

    /// <summary>
    /// The group for which the session was opened. The client uses the session for writes to that group's ranges.
    /// </summary>
    public ulong Home => home;

    public ulong Group => group;

    public ulong Index => index;

    public ulong LowestAwaited
    {
        get
        {
            lock (_gate) return _lowestAwaited;
        }
    }

    public ulong Take()
    {
        lock (_gate)
        {
            if (_next - _lowestAwaited == (ulong)_released.Length) Grow();
            var sequence = _next++;
            _released[sequence % (ulong)_released.Length] = false;
            return sequence;
        }
    }

    /// <summary>Records that the client no longer awaits the result of the given sequence number.</summary>
    public void Release(ulong sequence)
    {
        lock (_gate)
        {
            if (sequence < _lowestAwaited || sequence >= _next)
                throw new InvalidOperationException($"Sequence {sequence} is not awaited.");
            _released[sequence % (ulong)_released.Length] = true;
            while (_lowestAwaited < _next && _released[_lowestAwaited % (ulong)_released.Length]) _lowestAwaited++;
        }
    }

    private void Grow()
    {
        var larger = new bool[_released.Length * 2];
        for (var s = _lowestAwaited; s < _next;
             s++)
            larger[s % (ulong)larger.Length] = _released[s % (ulong)_released.Length];
        _released = larger;
    }
}
