using System.Collections.Concurrent;
using KvStore.Node;
using KvStore.Raft;
using KvStore.Server.Hosting.Turns;

namespace KvStore.Server.Keys;

/// <summary>
/// Proposes unary writes together, since an entry costs three nodes much the same however few writes share it
/// (docs/internals/decisions/threads.md). While fewer wait than are under way, they wait for outcomes of these. Those
/// that are due are proposed by an item of the thread pool, which is behind the requests that wait there already, so
/// that what comes by then comes along; it takes the loop's turn, and no thread is woken for them.
/// </summary>
internal sealed class WriteProposals : IThreadPoolWorkItem
{
    /// <summary>
    /// No write waits longer for others: those of a group that has no quorum have no outcome, and others go on.
    /// </summary>
    public static readonly TimeSpan WaitMax = TimeSpan.FromMilliseconds(20);

    private readonly Action<WriteBatch> _propose;
    private readonly ITimer _timer;
    private readonly ConcurrentQueue<UnaryWrite> _writes = new();

    /// <summary>
    /// Writes in <see cref="_writes"/>; never less than there are, because it is raised first and lowered last.
    /// </summary>
    private int _waiting;

    /// <summary>
    /// Writes that were proposed and have no outcome yet, never below 0. Who lowers it looks at <see cref="_waiting"/>
    /// after it, and who raises that looks at this one: one of the two sees that writes are due.
    /// </summary>
    private int _underWay;

    /// <summary>
    /// 1 while an item is queued that has not begun to look at <see cref="_writes"/>: what is added meanwhile needs no
    /// other.
    /// </summary>
    private int _isQueued;

    /// <summary>1 while the timer runs.</summary>
    private int _isTimed;

    public WriteProposals(Action<WriteBatch> propose, TimeProvider time)
    {
        _propose = propose;
        _timer = time.CreateTimer(static proposals => ((WriteProposals)proposals!).OnTimer(), this,
            Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    private bool AreDue =>
        Volatile.Read(ref _waiting) is > 0 and var waiting && waiting >= Volatile.Read(ref _underWay);

    public void Add(UnaryWrite write)
    {
        Interlocked.Increment(ref _waiting);
        _writes.Enqueue(write);
        if (AreDue) Queue();
        else if (Volatile.Read(ref _isTimed) == 0 && Interlocked.Exchange(ref _isTimed, 1) == 0)
            _timer.Change(WaitMax, Timeout.InfiniteTimeSpan);
    }

    /// <summary>A write that was proposed has its outcome.</summary>
    public void Decided()
    {
        Invariant.That(Interlocked.Decrement(ref _underWay) >= 0, "a write is under way until its one outcome");
        if (AreDue) Queue();
    }

    void IThreadPoolWorkItem.Execute()
    {
        Interlocked.Exchange(ref _isQueued, 0);
        using var turns = BorrowedTurns.Collect();
        // No more than stand here now: what comes meanwhile is looked at when it comes, and this one's turn shall not
        // wait for it.
        for (var left = Volatile.Read(ref _waiting); left > 0 && _writes.TryDequeue(out var write); left--)
        {
            Interlocked.Increment(ref _underWay);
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
