namespace KvStore.Client.Internal.Transport;

/// <summary>
/// Limits the unary writes that are in flight to one group through one node, and queues the others. A burst would
/// otherwise wait in the node, where its attempts time out and are repeated until none completes. Thread-safe.
/// </summary>
/// <remarks>
/// While writes wait, each prompt response enlarges the window, so it does not limit the rate to a distant node. Each
/// slow or failed attempt shrinks it.
/// </remarks>
internal sealed class WriteWindow
{
    public const int InitialSize = 128;

    private const int SizeMin = 16;

    private readonly Lock _gate = new();
    private readonly LinkedList<Operation> _waiting = [];
    private int _size = InitialSize, _inFlight;
    /// <summary>When a write last succeeded, or the window last ceased to be idle.</summary>
    private long _progressAt;

    /// <summary>Returns true if the caller must send the write. Otherwise, the window takes ownership of it.</summary>
    public bool TryEnter(Operation write, long now)
    {
        lock (_gate)
        {
            if (_waiting.Count == 0 && _inFlight < _size)
            {
                if (_inFlight++ == 0) (_size, _progressAt) = (InitialSize, now);
                return true;
            }
            // A retry goes first, because its session keeps the results of all later writes until it has completed.
            if (write.Sequence != 0) _waiting.AddFirst(write);
            else _waiting.AddLast(write);
            return false;
        }
    }

    /// <summary>Frees the place of an attempt. The caller must then send the writes of <see cref="Admit"/>.</summary>
    public void Leave(AttemptResult result, long now)
    {
        lock (_gate)
        {
            _inFlight--;
            if (result != AttemptResult.Failed) _progressAt = now;
            if (_waiting.Count > 0) _size = result == AttemptResult.Prompt ? _size + 1 : Math.Max(SizeMin, _size - 1);
        }
    }

    /// <summary>Returns the next waiting write if there is a place for it, and otherwise null.</summary>
    public Operation? Admit()
    {
        lock (_gate)
        {
            if (_inFlight >= _size || _waiting.First?.Value is not { } write) return null;
            _waiting.RemoveFirst();
            _inFlight++;
            return write;
        }
    }

    /// <summary>Removes the waiting writes that have expired or were cancelled. Returns whether any remain.</summary>
    public bool TakeExpired(long now, List<Operation> expired)
    {
        lock (_gate)
        {
            for (var next = _waiting.First; next is { } node;)
            {
                next = node.Next;
                if (node.Value.Deadline > now && !node.Value.IsClaimed) continue;
                expired.Add(node.Value);
                _waiting.Remove(node);
            }
            return _waiting.Count > 0;
        }
    }

    /// <summary>Removes all waiting writes if there has been no progress for a period, and starts the next.</summary>
    public void TakeStalled(long now, long period, List<Operation> stalled)
    {
        lock (_gate)
        {
            if (now - _progressAt < period) return;
            _progressAt = now;
            stalled.AddRange(_waiting);
            _waiting.Clear();
        }
    }
}

/// <summary>Whether and how quickly a node has completed an attempt.</summary>
internal enum AttemptResult
{
    Failed,
    Slow,
    Prompt,
}
