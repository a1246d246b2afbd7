using System.Collections.Concurrent;
using KvStore.Node;
using KvStore.Node.Transport;
using KvStore.Raft;
using KvStore.Server.Workers;

namespace KvStore.Server.Keys;

/// <summary>
/// Batches the proposals of unary writes, because a log entry costs about the same however many writes it holds
/// (docs/internals/decisions/threads.md). Writes are queued until their number reaches the number of writes in flight.
/// A thread pool work item then proposes them. Requests that are already in the pool's queue run before that item, so
/// their writes join the batch. The item also runs the replica loop inline, so no thread has to be woken.
/// </summary>
internal sealed class WriteProposals : IThreadPoolWorkItem
{
    /// <summary>
    /// The longest time that a write waits for others. Without it, writes to a group that has lost its quorum would
    /// block writes to healthy groups.
    /// </summary>
    public static readonly TimeSpan WaitMax = TimeSpan.FromMilliseconds(20);

    private readonly Action<WriteBatch> _propose;
    private readonly ITimer _timer;
    private readonly ConcurrentQueue<UnaryWrite> _writes = new();

    /// <summary>
    /// An upper bound on the length of <see cref="_writes"/>: it is incremented before an enqueue and decremented after
    /// a dequeue.
    /// </summary>
    private int _waiting;

    /// <summary>
    /// The number of proposed writes without an outcome, which is never negative. Queued writes are proposed once
    /// <see cref="_waiting"/> reaches this number. Each thread changes one of the two counters before it reads the
    /// other, so if two threads race, at least one of them sees that the condition has become true.
    /// </summary>
    private int _inFlight;

    /// <summary>
    /// Set to 1 while a queued work item has not started to drain <see cref="_writes"/>. Writes that are added
    /// meanwhile need no further item.
    /// </summary>
    private int _isQueued;

    /// <summary>Set to 1 while the timer is running.</summary>
    private int _isTimed;

    public WriteProposals(Action<WriteBatch> propose, TimeProvider time)
    {
        _propose = propose;
        _timer = time.CreateTimer(static proposals => ((WriteProposals)proposals!).OnTimer(), this,
            Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    /// <summary>
    /// The round-trip times to other nodes. If some links have high latency, a queued write waits a shorter time for
    /// others to join its batch. Many writes are always in flight on such links, so the queue would rarely grow long
    /// enough to trigger a proposal.
    /// </summary>
    public RoundTrips RoundTrips { get; init; } = new();

    private bool AreDue =>
        Volatile.Read(ref _waiting) is > 0 and var waiting && waiting >= Volatile.Read(ref _inFlight);

    public void Add(UnaryWrite write)
    {
        Interlocked.Increment(ref _waiting);
        _writes.Enqueue(write);
        if (AreDue) Queue();
        else if (Volatile.Read(ref _isTimed) == 0 && Interlocked.Exchange(ref _isTimed, 1) == 0)
            _timer.Change(RoundTrips.HasLongLinks ? RoundTrips.Spacing : WaitMax, Timeout.InfiniteTimeSpan);
    }

    /// <summary>Records that a proposed write has its outcome, or waits for more than its log entry.</summary>
    public void Decided()
    {
        Invariant.That(Interlocked.Decrement(ref _inFlight) >= 0, "each write in flight has exactly one outcome");
        if (AreDue) Queue();
    }

    void IThreadPoolWorkItem.Execute()
    {
        Interlocked.Exchange(ref _isQueued, 0);
        using var turns = InlineWorkerExecution.Collect();
        // Propose only the writes that are queued now. Later writes schedule themselves, and must not delay the inline
        // run of the replica loop.
        for (var left = Volatile.Read(ref _waiting); left > 0 && _writes.TryDequeue(out var write); left--)
        {
            Interlocked.Increment(ref _inFlight);
            Interlocked.Decrement(ref _waiting);
            write.ProposedBy = this;
            _propose(write);
        }
    }

    private void OnTimer()
    {
        Interlocked.Exchange(ref _isTimed, 0);
        if (Volatile.Read(ref _waiting) > 0) Queue();
    }

    private void Queue()
    {
        if (Volatile.Read(ref _isQueued) == 0 && Interlocked.Exchange(ref _isQueued, 1) == 0)
            ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: false);
    }
}
