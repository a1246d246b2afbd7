using System.Collections.Concurrent;
using KvStore.Server.Telemetry;

namespace KvStore.Server.Keys;

/// <summary>
/// Completes unary writes on the thread pool instead of the apply worker. One log entry finishes many writes, and a
/// work item costs more than a response, so each work item completes several writes.
/// </summary>
internal sealed class WriteCompletions(CallRecorder calls) : IThreadPoolWorkItem
{
    private const int WritesPerItem = 16;

    private readonly ConcurrentQueue<UnaryWrite> _writes = new();

    /// <summary>
    /// An upper bound on the length of <see cref="_writes"/>: it is incremented before an enqueue and decremented after
    /// a dequeue.
    /// </summary>
    private int _waiting;

    /// <summary>
    /// The number of queued or running work items. A new write needs no further item while one of these has yet to make
    /// its final check of <see cref="_waiting"/>.
    /// </summary>
    private int _items;

    public void Add(UnaryWrite write)
    {
        var waiting = Interlocked.Increment(ref _waiting);
        _writes.Enqueue(write);
        var items = Volatile.Read(ref _items);
        if (items == 0 || (waiting > items * WritesPerItem && items < Environment.ProcessorCount)) Start();
    }

    void IThreadPoolWorkItem.Execute()
    {
        var now = calls.Now;
        for (var i = 0; i < WritesPerItem && _writes.TryDequeue(out var write); i++)
        {
            write.Record(calls, now);
            write.Complete();
            Interlocked.Decrement(ref _waiting);
        }

        if (Volatile.Read(ref _waiting) > 0)
        {
            ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: false);
            return;
        }

        Interlocked.Decrement(ref _items);
        // Check the queue again, because a write that was added before the decrement has not scheduled a work item of
        // its own.
        if (Volatile.Read(ref _waiting) > 0 && Volatile.Read(ref _items) == 0) Start();
    }

    private void Start()
    {
        Interlocked.Increment(ref _items);
        ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: false);
    }
}
