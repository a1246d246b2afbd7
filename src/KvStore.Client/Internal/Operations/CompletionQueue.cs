using System.Collections.Concurrent;
using KvStore.Client.Internal.Transport;
using Microsoft.Extensions.Logging;

namespace KvStore.Client.Internal.Operations;

/// <summary>
/// The completed operations whose callers' continuations have yet to run. One thread runs many continuations inline,
/// and the operations that they start are then sent together. If a continuation blocks, the deadline timer detects the
/// stalled queue and lets another thread run the remaining continuations.
/// </summary>
internal sealed class CompletionQueue(ILogger log) : IThreadPoolWorkItem
{
    /// <summary>
    /// After this many continuations, the operations that they have started are sent to the nodes. Without this limit,
    /// nothing would be sent, and the nodes would be idle, until all continuations in a long queue had run.
    /// </summary>
    private const int FlushEvery = 256;

    [ThreadStatic] private static List<IOperationSender>? _unflushed;
    [ThreadStatic] private static bool _draining;
    [ThreadStatic] private static int _deferrals;

    private readonly ConcurrentQueue<Operation> _completed = new();
    private long _drained;
    private long _drainedAtLastTick;

    /// <summary>
    /// Returns true if this thread is running continuations. The caller then does not need to flush the sender, because
    /// <see cref="Drain"/> flushes it after the continuations.
    /// </summary>
    public static bool FlushesLater(IOperationSender sender)
    {
        if (!_draining) return false;
        var unflushed = _unflushed ??= [];
        if (!unflushed.Contains(sender)) unflushed.Add(sender);
        return true;
    }

    /// <summary>
    /// Prevents this thread from running continuations until the result is disposed. Use it around work that a
    /// continuation must not block.
    /// </summary>
    public static Deferral Defer()
    {
        _deferrals++;
        return default;
    }

    public bool IsEmpty => _completed.IsEmpty;

    /// <summary>Queues a completed operation and takes ownership of it.</summary>
    public void Add(Operation operation) => _completed.Enqueue(operation);

    /// <summary>
    /// Runs the queued continuations on this thread, unless the thread is already running continuations.
    /// </summary>
    public void Drain()
    {
        if (_draining) return;
        if (_deferrals > 0)
        {
            DrainElsewhere();
            return;
        }
        _draining = true;
        try
        {
            var count = 0;
            while (_completed.TryDequeue(out var operation))
            {
                Interlocked.Increment(ref _drained);
                Signal(operation);
                if (++count % FlushEvery == 0) Flush();
            }
        }
        finally
        {
            _draining = false;
            Flush();
        }
    }

    public void DrainElsewhere()
    {
        if (!_completed.IsEmpty) ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: false);
    }

    void IThreadPoolWorkItem.Execute() => Drain();

    /// <summary>
    /// Starts another thread on the queue if it has made no progress since the previous call. The deadline timer calls
    /// this method.
    /// </summary>
    public void DrainIfStuck()
    {
        var drained = Interlocked.Read(ref _drained);
        if (drained == _drainedAtLastTick) DrainElsewhere();
        _drainedAtLastTick = drained;
    }

    private void Signal(Operation operation)
    {
        try
        {
            operation.Signal();
        }
        catch (Exception e)
        {
            // A continuation or a synchronization context threw an exception. Log it and continue, so that the other
            // callers still get their results.
            Log.CallbackFailed(log, "continuation of a call", e);
            operation.ReleaseAfterSignal();
        }
    }

    private static void Flush()
    {
        // Loop until the list is empty, because flushing one sender may add further senders to it.
        while (_unflushed is { Count: > 0 } unflushed)
        {
            var sender = unflushed[^1];
            unflushed.RemoveAt(unflushed.Count - 1);
            sender.Flush();
        }
    }

    internal readonly struct Deferral : IDisposable
    {
        public void Dispose() => _deferrals--;
    }
}
