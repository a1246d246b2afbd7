using System.Collections.Concurrent;
using KvStore.Client.Internal.Transport;
using Microsoft.Extensions.Logging;

namespace KvStore.Client.Internal.Operations;

/// <summary>
/// Operations that have their result and wait for their caller's continuation to run. Continuations run inline, many to
/// a thread, and whatever operations they start are sent together afterwards. A continuation that blocks delays the
/// rest only until the client's pulse finds the queue standing still and lets another thread go on with it.
/// </summary>
internal sealed class CompletionQueue(ILogger log) : IThreadPoolWorkItem
{
    /// <summary>
    /// After so many continuations what they started is sent, so that a long queue does not leave the nodes idle.
    /// </summary>
    private const int FlushEvery = 256;

    [ThreadStatic] private static List<IOperationSender>? _unflushed;
    [ThreadStatic] private static bool _draining;
    [ThreadStatic] private static int _deferrals;

    private readonly ConcurrentQueue<Operation> _completed = new();
    private long _drained;
    private long _drainedAtLastPulse;

    /// <summary>
    /// True when this thread is running continuations: the sender will be flushed after them, by <see cref="Drain"/>.
    /// </summary>
    public static bool FlushesLater(IOperationSender sender)
    {
        if (!_draining) return false;
        var unflushed = _unflushed ??= [];
        if (!unflushed.Contains(sender)) unflushed.Add(sender);
        return true;
    }

    /// <summary>
    /// Until the result is disposed, this thread runs no continuations: it does work that they must not block.
    /// </summary>
    public static Deferral Defer()
    {
        _deferrals++;
        return default;
    }

    public bool IsEmpty => _completed.IsEmpty;

    /// <summary>Takes over the engine's hold.</summary>
    public void Add(Operation operation) => _completed.Enqueue(operation);

    /// <summary>Runs the continuations on this thread, unless it is running some already.</summary>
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

    /// <summary>Called by the pulse.</summary>
    public void DrainIfStuck()
    {
        var drained = Interlocked.Read(ref _drained);
        if (drained == _drainedAtLastPulse) DrainElsewhere();
        _drainedAtLastPulse = drained;
    }

    private void Signal(Operation operation)
    {
        try
        {
            operation.Signal();
        }
        catch (Exception e)
        {
            // A raw continuation or a synchronization context threw. The other callers still get their results.
            Log.CallbackFailed(log, "continuation of a call", e);
            operation.ReleaseAfterSignal();
        }
    }

    private static void Flush()
    {
        // What a flush does may leave further senders to be flushed.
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
