namespace KvStore.Client.Internal.Transactions.Turns;

/// <summary>The keys for which the transactions of one client take turns, with their queues. Thread-safe.</summary>
internal sealed class HotKeys(TimeProvider time)
{
    /// <summary>
    /// The maximum number of keys that map to one queue. An attempt registers its incremented keys, so that other
    /// attempts can find the queue.
    /// </summary>
    private const int KeysPerQueueMax = 8;

    private readonly Dictionary<(string Keyspace, KvBytes Key), TurnQueue> _queues = [];
    private volatile bool _hasQueues;

    public TimeProvider Time => time;

    /// <summary>Guards this table and the waiting turns of all queues.</summary>
    public Lock Gate { get; } = new();

    /// <summary>Whether transactions that read the key must take turns. The answer may be outdated at once.</summary>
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

    /// <summary>Adds a turn to the queue of its key, which is created if necessary.</summary>
    /// <param name="turn">The turn.</param>
    /// <param name="related">Additional keys to map to the queue if it is newly created.</param>
    public void Enqueue(Turn turn, IEnumerable<KvBytes> related) => Enqueue(turn, related, heats: false);

    /// <summary>Adds the turn of an attempt that has found the key contended, and makes the key hot.</summary>
    public void EnqueueContended(Turn turn) => Enqueue(turn, [], heats: true);

    /// <summary>Removes the keys of a closed queue. The caller must hold <see cref="Gate"/>.</summary>
    public void Remove(string keyspace, IEnumerable<KvBytes> keys)
    {
        foreach (var key in keys) _queues.Remove((keyspace, key));
        _hasQueues = _queues.Count > 0;
    }

    private void Enqueue(Turn turn, IEnumerable<KvBytes> related, bool heats)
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
