namespace KvStore.Client.Internal.Transactions.Turns;

/// <summary>
/// The contended ("hot") keys of one client. Each has a queue in which the client's transactions wait to use the key
/// one at a time. Thread-safe.
/// </summary>
internal sealed class HotKeys(TimeProvider time)
{
    /// <summary>
    /// The maximum number of keys that map to one queue. When an attempt creates a queue, the other keys that it
    /// increments are mapped to that queue too, so that attempts on those keys join it.
    /// </summary>
    private const int KeysPerQueueMax = 8;

    private readonly Dictionary<(string Keyspace, KvBytes Key), TurnQueue> _queues = [];
    private volatile bool _hasQueues;

    public TimeProvider Time => time;

    /// <summary>Guards this table and the waiting turns of all queues.</summary>
    public Lock Gate { get; } = new();

    /// <summary>
    /// Whether the key is contended, so that transactions must queue before they read it. The answer may become
    /// outdated immediately.
    /// </summary>
    public bool IsHot(string keyspace, KvBytes key)
    {
        if (!_hasQueues) return false;
        lock (Gate) return _queues.TryGetValue((keyspace, key), out var queue) && queue.IsHot;
    }

    /// <summary>Returns the first of the keys that has a queue, or else the first key.</summary>
    public KvBytes Choose(string keyspace, List<KvBytes> keys)
    {
        lock (Gate) return keys[Math.Max(0, keys.FindIndex(key => _queues.ContainsKey((keyspace, key))))];
    }

    /// <summary>Removes the keys of a closed queue. The caller must hold <see cref="Gate"/>.</summary>
    public void Remove(string keyspace, IEnumerable<KvBytes> keys)
    {
        foreach (var key in keys) _queues.Remove((keyspace, key));
        _hasQueues = _queues.Count > 0;
    }

    /// <summary>Adds a waiting attempt to the queue of its key, and creates the queue if necessary.</summary>
    /// <param name="turn">The attempt's queue entry.</param>
    /// <param name="related">Additional keys to map to the queue if it is newly created.</param>
    /// <param name="heats">Whether to mark the key as contended, so that later transactions queue for it too.</param>
    public void Enqueue(Turn turn, IEnumerable<KvBytes> related, bool heats = false)
    {
        var keyspace = turn.Run.Keyspace;
        TurnQueue? created = null;
        lock (Gate)
        {
            if (!_queues.TryGetValue((keyspace.Name, turn.Key), out var queue))
            {
                List<KvBytes> keys = [.. related.Prepend(turn.Key).Distinct()
                    .Where(key => !_queues.ContainsKey((keyspace.Name, key))).Take(KeysPerQueueMax)];
                queue = created = new TurnQueue(this, keyspace, keys, time);
                foreach (var key in keys) _queues.Add((keyspace.Name, key), queue);
                _hasQueues = true;
            }
            if (heats) queue.Heat();
            queue.Add(turn);
        }
        _ = created?.ServeAsync();
    }
}
