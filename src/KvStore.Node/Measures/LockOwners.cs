using KvStore.Raft;
using KvStore.StateMachine.CrossRange;

namespace KvStore.Node.Measures;

/// <summary>
/// Remembers the callers of the transactions and reservations that this node has started. A lock stores only the id of
/// its transaction or reservation, so a report finds the caller by looking that id up on all nodes. Thread-safe.
/// </summary>
internal sealed class LockOwners
{
    private const int Capacity = 256;

    /// <summary>
    /// The callers of transactions that took at least this long are kept in a separate history, so that the many quick
    /// transactions do not evict them.
    /// </summary>
    private static readonly TimeSpan Long = TimeSpan.FromMilliseconds(50);

    private readonly Lock _lock = new();
    private readonly Dictionary<AttemptId, (CallOrigin Origin, MonotonicTime Began)> _running = [];
    private readonly Queue<(AttemptId, CallOrigin)> _quick = new(), _long = new();

    public void Begin(AttemptId id, CallOrigin origin, MonotonicTime now)
    {
        lock (_lock) _running[id] = (origin, now);
    }

    public void End(AttemptId id, MonotonicTime now)
    {
        lock (_lock)
            if (_running.Remove(id, out var attempt))
                Keep(now - attempt.Began < Long ? _quick : _long, id, attempt.Origin);
    }

    public void AddReservation(AttemptId id, CallOrigin origin)
    {
        lock (_lock) Keep(_long, id, origin);
    }

    public List<(AttemptId Id, CallOrigin Origin)> Read()
    {
        lock (_lock)
            return
            [
                .. _running.OrderBy(each => each.Value.Began).Take(Capacity)
                    .Select(each => (each.Key, each.Value.Origin)),
                .. _long, .. _quick,
            ];
    }

    private static void Keep(Queue<(AttemptId, CallOrigin)> ended, AttemptId id, CallOrigin origin)
    {
        if (ended.Count == Capacity) ended.Dequeue();
        ended.Enqueue((id, origin));
    }
}
