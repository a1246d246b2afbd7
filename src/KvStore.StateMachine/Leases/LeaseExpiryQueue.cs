namespace KvStore.StateMachine.Leases;

/// <summary>
/// Orders the leases of a group by deadline. Each lease that has a deadline is queued once, at that deadline or an
/// earlier one. Ties are ordered by id, because the order of expiry affects the replicated state.
/// </summary>
internal sealed class LeaseExpiryQueue
{
    /// <summary>
    /// The queue may contain stale entries of renewed and ended leases. It is rebuilt when its length exceeds twice the
    /// number of leases plus this constant.
    /// </summary>
    private const int StaleEntriesMax = 1024;

    private readonly PriorityQueue<Lease, (ulong Deadline, LeaseId Id)> _queue = new();

    public int Count => _queue.Count;

    /// <summary>Queues the lease if it has a deadline.</summary>
    public void Add(Lease lease)
    {
        if (HasDeadline(lease)) _queue.Enqueue(lease, (lease.Deadline, lease.Id));
    }

    /// <summary>
    /// Returns the live lease or announcement with the earliest deadline, and leaves it at the head of the queue.
    /// </summary>
    public Lease? Peek()
    {
        while (_queue.TryPeek(out var lease, out var queued))
        {
            if (HasDeadline(lease) && lease.Deadline == queued.Deadline) return lease;
            _queue.Dequeue();
            Add(lease);
        }
        return null;
    }

    /// <summary>Removes the lease that <see cref="Peek"/> has returned.</summary>
    public void Dequeue() => _queue.Dequeue();

    public void DropStale(IReadOnlyCollection<Lease> all)
    {
        if (_queue.Count <= 2 * all.Count + StaleEntriesMax) return;
        _queue.Clear();
        foreach (var lease in all) Add(lease);
    }

    public static bool HasDeadline(Lease lease) =>
        !lease.IsGone && lease.Phase is LeasePhase.Live or LeasePhase.Pending && lease.Deadline != ulong.MaxValue;
}
