using KvStore.Node.Workers;
using KvStore.Raft;
using KvStore.Server.Platform;
using KvStore.Server.Stalls;

namespace KvStore.Server.Workers;

/// <summary>
/// A worker and its dedicated thread. The worker's iterations run one at a time, either on that thread or, if they are
/// brief, inline on the thread that woke the worker (<see cref="InlineWorkerExecution"/>).
/// </summary>
internal sealed class WorkerThread(ThreadWorkerHost host, IWorker worker) : IWakeup
{
    private const int Idle = 0, Wanted = 1, Running = 2, RunningAndWanted = 3, Ended = 4;

    private readonly IWakeEvent _gate = INodePlatform.Current.NewWakeEvent();
    private readonly StallMonitor? _stalls = worker.Role == WorkerRole.Background ? null : host.Stalls;
    private Thread? _thread;

    /// <summary>
    /// Only the thread that set the state to <see cref="Running"/> runs the worker. A thread that sets it to
    /// <see cref="Wanted"/> must ensure that the worker runs, by waking the dedicated thread or by running it inline.
    /// </summary>
    private int _state;

    /// <summary>
    /// The time in nanoseconds at which the next iteration is due, as returned by the last iteration. Only the thread
    /// that runs the worker writes it.
    /// </summary>
    private long _due = long.MaxValue;

    /// <summary>
    /// The time in nanoseconds at which the dedicated thread's sleep times out. An inline iteration that returns an
    /// earlier due time must wake the thread.
    /// </summary>
    private long _sleepsUntil = long.MaxValue;

    public IWorker Worker => worker;

    /// <summary>How long the worker has been due without running. Background workers do not count.</summary>
    public TimeSpan Overdue => _stalls is not null && Volatile.Read(ref _state) == Idle
        && Volatile.Read(ref _due) is not long.MaxValue and var due && Volatile.Read(ref _sleepsUntil) == due
            ? host.Time.Now - new MonotonicTime(due) : TimeSpan.Zero;

    public void Start()
    {
        _thread = new Thread(Loop) { IsBackground = true, Name = worker.Name };
        _thread.Start();
    }

    public void Wake()
    {
        while (true)
        {
            var state = Volatile.Read(ref _state);
            if (state is not (Idle or Running)) return;
            var wanted = state == Idle ? Wanted : RunningAndWanted;
            if (Interlocked.CompareExchange(ref _state, wanted, state) != state) continue;
            if (state == Idle && !(worker.IsBrief && InlineWorkerExecution.TryTake(this))) _gate.Set();
            return;
        }
    }

    /// <summary>Wakes the thread so that it notices that the host is stopping.</summary>
    public void End() => _gate.Set();

    /// <summary>Waits until no iteration is running or can start, on any thread.</summary>
    public void Join()
    {
        if (_thread != Thread.CurrentThread) _thread!.Join();
    }

    /// <summary>
    /// Runs one iteration on the calling thread, if the worker still reports that it will be short and will not block.
    /// Any further work is left to the dedicated thread.
    /// </summary>
    public void RunInline()
    {
        if (worker.IsBrief)
        {
            if (Interlocked.CompareExchange(ref _state, Running, Wanted) != Wanted) return;
            if (!RunOnce() && Volatile.Read(ref _due) >= Volatile.Read(ref _sleepsUntil)) return;
        }
        _gate.Set();
    }

    private void Loop()
    {
        if (worker.IsLowPriority) INodePlatform.Current.LowerThreadPriority();
        while (!host.IsStopping)
        {
            var state = Volatile.Read(ref _state);
            if (state == Wanted || (state == Idle && host.Time.Now.Nanoseconds >= Volatile.Read(ref _due)))
            {
                if (Interlocked.CompareExchange(ref _state, Running, state) == state) RunOwnIteration();
            }
            else
            {
                Sleep();
            }
        }

        // An inline iteration may still be running on another thread.
        var spin = new SpinWait();
        while (Interlocked.CompareExchange(ref _state, Ended, Idle) != Idle
            && Interlocked.CompareExchange(ref _state, Ended, Wanted) != Wanted)
            spin.SpinOnce();
        INodePlatform.Current.ReleaseThread();
    }

    private void RunOwnIteration()
    {
        if (worker.IsBrief)
        {
            RunOnce();
            return;
        }
        // A worker with long iterations mostly produces work for one with short iterations. Running that second worker
        // on this thread saves a wake-up.
        using (InlineWorkerExecution.Collect()) RunOnce();
    }

    /// <summary>
    /// Runs one iteration. The caller must have set the state to <see cref="Running"/>. Returns true if the worker was
    /// woken again in the meantime.
    /// </summary>
    private bool RunOnce()
    {
        Run();
        if (Interlocked.CompareExchange(ref _state, Idle, Running) == Running) return false;
        // A full fence is required, because setting the gate afterwards only reads it if it is already open.
        Interlocked.Exchange(ref _state, Wanted);
        return true;
    }

    private void Sleep()
    {
        // While another thread runs an iteration, that thread determines when the next one is due.
        var state = Volatile.Read(ref _state);
        var until = state == Idle ? Volatile.Read(ref _due) : long.MaxValue;
        Volatile.Write(ref _sleepsUntil, until);
        Interlocked.MemoryBarrier();
        if (Volatile.Read(ref _state) != state || (state == Idle && Volatile.Read(ref _due) < until)) return;
        if (until == long.MaxValue) _gate.Wait(timeout: null);
        else SleepFor(new MonotonicTime(until) - host.Time.Now);
    }

    private void SleepFor(TimeSpan time)
    {
        // Measure a late wake-up only for short sleeps. After a long sleep, the thread's counters would mostly describe
        // the time before the timer was due.
        var stalls = time > TimeSpan.Zero && time <= StallMonitor.Threshold ? _stalls : null;
        var timer = stalls is null ? default : stalls.StartTimer();
        _gate.Wait(time);
        stalls?.SleepEnded(worker, timer, time);
    }

    private void Run()
    {
        if (host.IsStopping) return;
        try
        {
            var timer = _stalls is null ? default : _stalls.StartTimer();
            var began = host.Time.Now;
            Volatile.Write(ref _due, worker.Run()?.Nanoseconds ?? long.MaxValue);
            worker.Busy?.Add(host.Time.Now - began);
            _stalls?.IterationEnded(worker, timer);
        }
        catch (Exception e)
        {
            Volatile.Write(ref _due, long.MaxValue);
            if (host.Crashed is not { } crashed) throw;
            crashed(worker, e);
        }
    }
}
