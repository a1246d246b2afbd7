using KvStore.Node;
using KvStore.Node.Time;
using KvStore.Raft;
using KvStore.Server.Overload;

namespace KvStore.Server.Tests.Overload;

/// <summary>
/// Runs the real controller in virtual time, in front of a server that works on one request at a time, in order. As a
/// task scheduler, it receives the controller's decisions without a thread.
/// </summary>
internal sealed class ModelNode : TaskScheduler, ITimeSource, IDisposable
{
    private readonly PriorityQueue<Action, (MonotonicTime Time, long Order)> _events = new();
    private readonly TimeSpan _timePerUnit, _roundTrip;
    private MonotonicTime _busyUntil;
    private long _eventCount;

    /// <param name="capacity">The units that the server completes per second.</param>
    /// <param name="roundTrip">The time that each request takes without using the server.</param>
    public ModelNode(double capacity, TimeSpan roundTrip = default)
    {
        (_timePerUnit, _roundTrip) = (TimeSpan.FromSeconds(1 / capacity), roundTrip);
        Controller = new AdmissionController(this, new Timers(this), () => 4 * roundTrip);
    }

    public MonotonicTime Now { get; private set; }

    public TimeSpan Elapsed => Now - default(MonotonicTime);

    public AdmissionController Controller { get; }

    /// <summary>Runs the action after each gap, until the time has elapsed.</summary>
    public void Repeat(Func<TimeSpan> gap, TimeSpan until, Action action) => At(Now + gap(), () =>
    {
        if (Elapsed >= until) return;
        action();
        Repeat(gap, until, action);
    });

    public void After(TimeSpan delay, Action action) => At(Now + delay, action);

    /// <summary>Keeps the server from working, as an election or a hanging disk does.</summary>
    public void Stall(TimeSpan time) => _busyUntil = Now + time;

    public void Send(ModelClient client, int connection = 0, Action? ended = null)
    {
        var (began, cost) = (Now, CallCost.Of(client.BatchSize, bytes: 0));
        if (Controller.TryEnter(cost) is { } permit)
        {
            Run(new(permit, Refusal: null));
            return;
        }

        var call = new WaitingCall
        {
            Cost = cost,
            Origin = new("", client.Address),
            Connection = $"{client.Name} {connection}",
            Arrival = Now,
            Deadline = Now + client.Timeout,
        };
        _ = Controller.WaitAsync(call).ContinueWith(decided => Run(decided.Result), CancellationToken.None,
            TaskContinuationOptions.None, this);

        void Run(AdmissionDecision decision)
        {
            if (decision.Permit is not { } granted) End(decision.Refusal);
            else if (!client.IsStuck) At(Occupy(cost) + _roundTrip, () => Finish(granted));
        }

        void Finish(Permit granted)
        {
            granted.Release(WorkOutcome.Served);
            End(error: null);
        }

        void End(NodeError? error)
        {
            client.Results.Add(new(Elapsed, Now - began, error));
            ended?.Invoke();
        }
    }

    public void RunUntil(TimeSpan elapsed)
    {
        var end = default(MonotonicTime) + elapsed;
        while (_events.TryPeek(out _, out var due) && due.Time <= end)
        {
            Now = due.Time;
            _events.Dequeue()();
        }
        Now = end;
    }

    public void Dispose() => Controller.Dispose();

    protected override void QueueTask(Task task) => At(Now, () => TryExecuteTask(task));

    protected override bool TryExecuteTaskInline(Task task, bool taskWasPreviouslyQueued) => false;

    protected override IEnumerable<Task> GetScheduledTasks() => [];

    private void At(MonotonicTime time, Action action) => _events.Enqueue(action, (time, _eventCount++));

    private MonotonicTime Occupy(CallCost cost) =>
        _busyUntil = (_busyUntil > Now ? _busyUntil : Now) + (_timePerUnit * cost.Units);

    private sealed class Timers(ModelNode node) : TimeProvider
    {
        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
            new SingleShot(node, () => callback(state));
    }

    /// <summary>The controller sets its timer only after it has fired, so a change replaces nothing.</summary>
    private sealed class SingleShot(ModelNode node, Action fire) : ITimer
    {
        private bool _isDisposed;

        public bool Change(TimeSpan dueTime, TimeSpan period)
        {
            if (!_isDisposed) node.At(node.Now + dueTime, fire);
            return !_isDisposed;
        }

        public void Dispose() => _isDisposed = true;

        public ValueTask DisposeAsync()
        {
            Dispose();
            return ValueTask.CompletedTask;
        }
    }
}

/// <summary>A client of a <see cref="ModelNode"/>, with the results of its requests.</summary>
internal sealed record ModelClient(string Name, int BatchSize = 1, string Address = "10.0.0.1")
{
    public TimeSpan? Timeout { get; init; }

    /// <summary>Whether its admitted requests never finish, like calls to a group without a quorum.</summary>
    public bool IsStuck { get; init; }

    public List<(TimeSpan Ended, TimeSpan Duration, NodeError? Error)> Results { get; } = [];

    public int UnitsServed(TimeSpan from, TimeSpan to) =>
        BatchSize * Results.Count(result => result.Error is null && result.Ended >= from && result.Ended < to);
}
