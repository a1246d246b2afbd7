using KvStore.Client.Internal.Operations;

namespace KvStore.Client.Internal.Transport;

/// <summary>
/// Limits the reads or the writes that are in flight to one group through one node, and queues the others. A burst
/// would otherwise wait in the node, where it delays other clients and times out with unknown outcomes. Thread-safe.
/// </summary>
/// <remarks>
/// While operations wait, each prompt response enlarges the window, so it does not limit the rate to a distant node.
/// Each slow response or timeout shrinks it.
/// <para>
/// The window is also the retry budget. Throttling halves it once per round trip, and each refused attempt keeps its
/// place for a while. However many operations wait, a node that refuses everything therefore receives only about 160
/// attempts per second. Other failures free their places at once, so the budget does not delay a failover.
/// </para>
/// </remarks>
internal sealed class SendWindow(WindowLimits limits, TimeProvider time)
{
    public const int SizeMin = 16;

    /// <summary>The growth per response after throttling, with which the size doubles in six round trips.</summary>
    private const double CautiousGrowth = 1.0 / 8;

    /// <summary>A write stops waiting when a fifth of its timeout is left, to avoid an unknown outcome.</summary>
    private const int ReserveDivisor = 5;

    /// <summary>A refused attempt keeps its place for the delay that the node asks for, up to this time.</summary>
    private static readonly TimeSpan HoldMax = TimeSpan.FromMilliseconds(100);

    /// <summary>How long the window stays small while it is idle, or grows cautiously, after throttling.</summary>
    private static readonly TimeSpan ThrottlingMemory = TimeSpan.FromSeconds(2);

    private readonly Lock _gate = new();
    /// <summary>Retries and transactions go first. A session keeps all later results until a retry is done.</summary>
    private readonly Queue<Operation> _urgent = [];
    private readonly Queue<Operation> _ordinary = [];
    /// <summary>The operations that <see cref="Admit"/> has skipped, until the next sweep.</summary>
    private readonly List<Operation> _overdue = [];
    private double _size = limits.InitialSize;
    /// <summary>The places of the attempts in flight and of <see cref="_held"/>. It changes without the lock.</summary>
    private int _taken;
    private volatile bool _hasWaiting;
    /// <summary>The places of refused attempts, which are all freed at <see cref="_heldUntil"/>.</summary>
    private int _held;
    private long _heldUntil;
    /// <summary>The latest throttling, or null if it has been forgotten.</summary>
    private Failure? _throttling;
    private long _throttledAt, _halvedAt = long.MinValue;
    /// <summary>When the node last served or throttled an attempt, or operations began to wait.</summary>
    private long _progressAt;
    private TimeSpan _shortestLatency = TimeSpan.MaxValue;
    private ScanSchedule _scans;

    public bool HasWaiting => _hasWaiting;

    /// <summary>How many riders may join a write. They may exceed the size, or a full window would send none.</summary>
    public int RiderRoom => (2 * (int)Volatile.Read(ref _size)) - Volatile.Read(ref _taken);

    private Queue<Operation> NextQueue => _urgent.Count > 0 ? _urgent : _ordinary;

    /// <summary>Returns true if the caller must send the operation. Otherwise, the window takes ownership.</summary>
    public bool TryEnter(Operation operation)
    {
        // Only a retry can show the outcome of a write that may have been applied.
        var neverWaits = operation.MayBeApplied || operation.Priority == SendPriority.BlockingCommit;
        if (neverWaits || (!_hasWaiting && Volatile.Read(ref _taken) < Volatile.Read(ref _size)))
        {
            Enter(operation);
            return true;
        }

        var isUrgent = operation.Sequence != 0 || operation.LastFailure is { IsThrottling: true }
            || operation.Priority == SendPriority.Commit || operation.IsOfTransaction;
        lock (_gate)
        {
            if (!_hasWaiting) _progressAt = time.GetTimestamp();
            (isUrgent ? _urgent : _ordinary).Enqueue(operation);
            _hasWaiting = true;
            return false;
        }
    }

    /// <summary>Gives an operation a place, even if the window is full.</summary>
    public void Enter(Operation operation)
    {
        Interlocked.Increment(ref _taken);
        operation.Window = this;
    }

    /// <summary>Frees an attempt's place. Its sender must then send the operations of <see cref="Admit"/>.</summary>
    public void Leave(Operation operation)
    {
        operation.Window = null;
        Interlocked.Decrement(ref _taken);
    }

    /// <summary>Like <see cref="Leave"/>, for an attempt that the node has served.</summary>
    public void Answered(Operation operation)
    {
        Leave(operation);
        // The calls on a hot key wait in their line and not here, but their riders overfill the window.
        if (!_hasWaiting && Volatile.Read(ref _taken) <= Volatile.Read(ref _size)) return;

        lock (_gate)
        {
            _progressAt = time.GetTimestamp();
            var latency = time.GetElapsedTime(operation.SentAt, _progressAt);
            if (latency < _shortestLatency) _shortestLatency = latency;

            var isPrompt = latency < limits.AttemptTimeout && latency < (2 * _shortestLatency) + limits.QueueingMax;
            if (isPrompt || _size < limits.SlowSizeMin) _size += _throttling is null ? 1 : CautiousGrowth;
            else Shrink();
        }
    }

    /// <summary>Like <see cref="Leave"/>, for an attempt that has failed.</summary>
    public void Failed(Operation operation, Failure failure)
    {
        lock (_gate)
        {
            if (failure.IsThrottling) Throttle(operation, failure);
            else if (_hasWaiting && failure.Code == Protocol.V1.ErrorCode.DeadlineExceeded) Shrink();
            Leave(operation);
        }
    }

    /// <summary>Returns the next waiting operation if there is a place for it, and otherwise null.</summary>
    public Operation? Admit()
    {
        if (!_hasWaiting) return null;

        lock (_gate)
        {
            if (_taken >= _size) return null;
            TakeOverdue(time.GetTimestamp(), scansAll: false);

            if (NextQueue.TryDequeue(out var next)) Enter(next);
            _hasWaiting = NextQueue.Count > 0;
            return next;
        }
    }

    /// <summary>Frees held places, and removes the waiting operations that are overdue or were cancelled.</summary>
    /// <returns>Whether the window needs further sweeps.</returns>
    public bool Sweep(long now, List<Operation> expired)
    {
        lock (_gate)
        {
            if (_held > 0 && now >= _heldUntil) Interlocked.Add(ref _taken, -Interlocked.Exchange(ref _held, 0));

            TakeOverdue(now, _scans.TryBegin(now, _urgent.Count + _ordinary.Count, time));
            expired.AddRange(_overdue);
            _overdue.Clear();
            _hasWaiting = NextQueue.Count > 0;

            if (time.GetElapsedTime(_throttledAt, now) >= ThrottlingMemory) _throttling = null;
            if (_hasWaiting || _taken > 0 || _throttling is not null) return true;

            _size = limits.InitialSize;
            _shortestLatency = TimeSpan.MaxValue;
            return false;
        }
    }

    /// <summary>Whether operations have waited for a period without any progress. If so, starts the next.</summary>
    public bool DetectStall(long now)
    {
        lock (_gate)
        {
            if (!_hasWaiting || time.GetElapsedTime(_progressAt, now) < limits.AttemptTimeout) return false;
            _progressAt = now;
            return true;
        }
    }

    /// <summary>Whether the next waiting operation meets a condition.</summary>
    public bool IsNext(Predicate<Operation> condition)
    {
        lock (_gate) return NextQueue.TryPeek(out var next) && condition(next);
    }

    /// <summary>Removes all waiting operations. The caller takes ownership of them.</summary>
    public void TakeAll(List<Operation> taken)
    {
        lock (_gate)
        {
            taken.AddRange(_overdue);
            taken.AddRange(_urgent);
            taken.AddRange(_ordinary);
            _overdue.Clear();
            _urgent.Clear();
            _ordinary.Clear();
            _hasWaiting = false;
        }
    }

    private void Shrink()
    {
        if (_size >= limits.SlowSizeMin + 1) _size--;
    }

    private void Throttle(Operation refused, Failure failure)
    {
        var now = _progressAt = _throttledAt = time.GetTimestamp();
        _throttling = failure;

        // The attempts that were sent before the last halving show nothing about the current size.
        if (refused.SentAt > _halvedAt)
        {
            _size = Math.Max(SizeMin, Math.Min(_size, _taken) / 2);
            _halvedAt = now;
        }

        if (_held++ == 0) _heldUntil = now + ToTicks(failure.RetryAfter < HoldMax ? failure.RetryAfter : HoldMax);
        Interlocked.Increment(ref _taken);
    }

    /// <param name="scansAll">Whether to look beyond the first operation that may keep waiting.</param>
    private void TakeOverdue(long now, bool scansAll)
    {
        foreach (var queue in (ReadOnlySpan<Queue<Operation>>)[_urgent, _ordinary])
        {
            for (var left = queue.Count; left > 0; left--)
            {
                var first = queue.Peek();
                if (IsOverdue(first, now) || first.IsClaimed)
                {
                    // The throttling that has held up the queue also explains this timeout.
                    first.LastFailure ??= _throttling;
                    _overdue.Add(queue.Dequeue());
                }
                else if (scansAll) queue.Enqueue(queue.Dequeue());
                else break;
            }
        }
    }

    private bool IsOverdue(Operation operation, long now) =>
        operation.Deadline - (operation.IsWrite ? ToTicks(operation.Timeout) / ReserveDivisor : 0) <= now;

    private long ToTicks(TimeSpan span) => (long)(span.TotalSeconds * time.TimestampFrequency);
}
