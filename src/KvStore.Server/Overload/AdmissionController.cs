using KvStore.Node;
using KvStore.Node.Time;
using KvStore.Raft;
using KvStore.Server.Requests;

namespace KvStore.Server.Overload;

/// <summary>
/// Admits the new work of all APIs (docs/internals/decisions/admission.md). A request runs at once if the
/// <see cref="ConcurrencyLimit"/> has room, and otherwise waits in the <see cref="FairQueue"/>. It is refused only if
/// running calls are slow, the backlog is substantial, and its own lane has a standing delay. Thread-safe.
/// </summary>
internal sealed class AdmissionController : IDisposable
{
    /// <summary>While fewer calls wait, only those near their deadline are refused.</summary>
    public const int BacklogMin = 2048;

    /// <summary>A lane is full while its delay exceeds this many target durations.</summary>
    private const int TargetsUntilFull = 5;

    /// <summary>
    /// Refusing a small request saves little work. Such a request waits longer, which slows its caller down.
    /// </summary>
    private const int LargeRequestCalls = 8;

    /// <summary>It bounds the burst of refusals that enters the thread pool ahead of the admitted calls.</summary>
    private const int RefusalsPerSweepMax = 128;

    private static readonly Patience LargeRequests = new(Backlog: BacklogMin, Targets: 10),
        SmallRequests = new(Backlog: 4 * BacklogMin, Targets: 30);

    private static readonly TimeSpan SweepInterval = TimeSpan.FromMilliseconds(50);

    private static readonly NodeError Overloaded =
        new(NodeErrorCode.ResourceExhausted, "the node is overloaded; nothing was done, so try again later");

    private static readonly NodeError Late = new(NodeErrorCode.DeadlineExceeded,
        "the deadline passed while the call waited for a busy node; nothing was done, so try again later");

    private readonly ITimeSource _time;
    private readonly ITimer _timer;
    private readonly Lock _lock = new();
    // Guarded by _lock.
    private readonly ConcurrencyLimit _limit;
    private readonly FairQueue _queue = new();
    private readonly OverloadHistory _history = new();
    private readonly RetryHints _hints = new();
    private long _refusals;
    private bool _isSweepScheduled;

    /// <param name="idleDelay">Returns the time that the disk and the network add to a call on an idle cluster.</param>
    public AdmissionController(ITimeSource time, TimeProvider timers, Func<TimeSpan> idleDelay)
    {
        _time = time;
        _limit = new ConcurrencyLimit(idleDelay);
        _timer = timers.CreateTimer(static controller => ((AdmissionController)controller!).Sweep(), this,
            Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    /// <summary>A call may need several round trips and syncs, as a forwarded transaction across groups does.</summary>
    public static AdmissionController For(KvNode node, ITimeSource time, TimeProvider timers) => new(time, timers,
        () => (4 * node.RoundTrips.LongDistance) + (2 * node.Health.Status.Measures.Sync.GetValueOrDefault()));

    /// <summary>Completes when the request is admitted, refused or dropped. The task never fails.</summary>
    public ValueTask<AdmissionDecision> EnterAsync(RequestContext context, CallCost cost) =>
        TryEnter(cost) is { } permit
            ? new(new AdmissionDecision(permit, Refusal: null))
            : new(WaitAsync(WaitingCall.Of(context, cost, _time.Now)));

    /// <summary>Returns null if the request must use <see cref="WaitAsync"/>.</summary>
    public Permit? TryEnter(CallCost cost)
    {
        var now = _time.Now;
        lock (_lock)
        {
            _limit.Advance(now);
            return _queue.IsEmpty && _limit.HasRoom ? Grant(cost, now) : null;
        }
    }

    /// <summary>Admits a request whose client's turn has just come, unless far more than the limit runs.</summary>
    public Permit? TryContinueTurn(CallCost cost)
    {
        var now = _time.Now;
        lock (_lock) return _limit.HasReserve ? Grant(cost, now) : null;
    }

    /// <summary>Admits a request that others wait for, even if there is no room.</summary>
    public Permit EnterUrgently(CallCost cost)
    {
        var now = _time.Now;
        lock (_lock) return Grant(cost, now);
    }

    /// <inheritdoc cref="EnterAsync"/>
    public Task<AdmissionDecision> WaitAsync(WaitingCall call)
    {
        var now = _time.Now;
        lock (_lock)
        {
            if (_limit.IsSaturated) _history.AddExcess(call, now);
            if (IsLaneFull(call, now)) Refuse(call, now);
            else _queue.Enqueue(call);

            AdmitWaiting(now);
            ScheduleSweep();
        }
        return call.Task;
    }

    /// <inheritdoc cref="Permit.Release"/>
    public void Release(Permit permit, WorkOutcome outcome)
    {
        var now = _time.Now;
        lock (_lock)
        {
            var units = permit.TakePart();
            _limit.Remove(units, permit.Generation);
            if (outcome == WorkOutcome.Served && units > 0) _limit.Measure(units, now - permit.Granted);
            AdmitWaiting(now);
        }
    }

    public AdmissionCounts ReadCounts()
    {
        lock (_lock) return new AdmissionCounts(_limit.Value, _queue.Calls, _refusals);
    }

    /// <inheritdoc cref="OverloadHistory.Read"/>
    public OverloadReport? ReadOverload()
    {
        var now = _time.Now;
        lock (_lock) return _history.Read(now);
    }

    public void Dispose() => _timer.Dispose();

    private static Patience PatienceOf(WaitingCall call) =>
        call.Cost.Calls >= LargeRequestCalls ? LargeRequests : SmallRequests;

    private bool IsLaneFull(WaitingCall call, MonotonicTime now) =>
        _limit.IsSaturated && _queue.Calls >= PatienceOf(call).Backlog
        && _queue.DelayAhead(call, _limit.TimePerUnit, now) > TargetsUntilFull * _limit.Target;

    private bool IsOverdue(WaitingCall call, MonotonicTime now) =>
        _limit.IsSaturated && _queue.Calls >= BacklogMin
        && now - call.Arrival > PatienceOf(call).Targets * _limit.Target;

    private Permit Grant(CallCost cost, MonotonicTime now) => new(this, cost.Units, _limit.Add(cost.Units), now);

    private void AdmitWaiting(MonotonicTime now)
    {
        while (_limit.HasRoom && _queue.Dequeue() is { } call)
            if (!TryDrop(call, now)) call.SetResult(new(Grant(call.Cost, now), Refusal: null));
    }

    /// <summary>
    /// Drops a call that nobody awaits, and refuses one that has waited until it would probably miss its deadline.
    /// Running it would waste capacity, and would leave its outcome unknown.
    /// </summary>
    private bool TryDrop(WaitingCall call, MonotonicTime now)
    {
        var left = call.Deadline - now;
        var isLate = left <= now - call.Arrival && left <= SweepInterval + (2 * _limit.MeanDuration);
        var isAbandoned = left <= TimeSpan.Zero || call.Cancellation.IsCancellationRequested;

        if (isAbandoned) call.SetResult(new(Permit: null, Late));
        else if (isLate) Refuse(call, now);
        return isAbandoned || isLate;
    }

    private void RemoveOverdue(MonotonicTime now)
    {
        var refusalsMax = _refusals + RefusalsPerSweepMax;
        _queue.RemoveAll(call =>
        {
            if (TryDrop(call, now)) return true;
            if (_refusals == refusalsMax || !IsOverdue(call, now)) return false;

            Refuse(call, now);
            return true;
        });
    }

    private void Refuse(WaitingCall call, MonotonicTime now)
    {
        _refusals++;
        _history.AddRefusal(now);
        _queue.RememberRefusal(call);

        var retryAfter = _hints.Next(_limit.LastingTimePerUnit * call.Cost.Units, now);
        call.SetResult(new(Permit: null, Overloaded with { RetryAfter = retryAfter }));
    }

    private void ScheduleSweep()
    {
        if (_isSweepScheduled || (_queue.IsEmpty && !_queue.RemembersRefusals)) return;
        _isSweepScheduled = true;
        _timer.Change(SweepInterval, Timeout.InfiniteTimeSpan);
    }

    /// <summary>Keeps the queue moving while no call arrives or finishes.</summary>
    private void Sweep()
    {
        var now = _time.Now;
        lock (_lock)
        {
            _limit.Advance(now);
            AdmitWaiting(now);
            RemoveOverdue(now);
            _queue.FadeRefusals(now);

            _isSweepScheduled = false;
            ScheduleSweep();
        }
    }

    /// <param name="Backlog">The number of waiting calls from which a full lane refuses a request on arrival.</param>
    /// <param name="Targets">The number of target durations after which a waiting request is refused.</param>
    private readonly record struct Patience(int Backlog, int Targets);
}

/// <summary>The state of the admission control, for the metrics.</summary>
/// <param name="Limit">The units that may run at once.</param>
/// <param name="Waiting">The calls that wait.</param>
/// <param name="Refusals">The requests that were refused since the node's start.</param>
internal readonly record struct AdmissionCounts(long Limit, long Waiting, long Refusals);
