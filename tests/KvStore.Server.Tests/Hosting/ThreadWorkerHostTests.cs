using System.Collections.Concurrent;
using KvStore.Node.Time;
using KvStore.Node.Workers;
using KvStore.Raft;
using KvStore.Server.Time;
using KvStore.Server.Workers;

namespace KvStore.Server.Tests.Hosting;

public sealed class ThreadWorkerHostTests : IDisposable
{
    private static readonly TimeSpan TimeLimit = TimeSpan.FromMinutes(1);
    private readonly HeldClock _clock = new();
    private readonly ThreadWorkerHost _host;

    public ThreadWorkerHostTests() => _host = new ThreadWorkerHost(_clock);

    public void Dispose()
    {
        _clock.Release();
        _host.Stop();
    }

    [Fact]
    public void Whoever_collects_takes_the_turn_of_the_brief_worker_that_it_wakes()
    {
        var worker = new Recorder { IsBrief = true };
        var wakeup = StartHeld(worker);
        using (InlineWorkerExecution.Collect())
        {
            wakeup.Wake();
            wakeup.Wake();
            Assert.Equal(0, worker.Iterations);
        }
        Assert.Equal((1, Environment.CurrentManagedThreadId), (worker.Iterations, worker.Thread));
    }

    [Fact]
    public void A_second_worker_a_slow_one_and_one_woken_outside_run_on_their_own_threads()
    {
        Recorder first = new() { IsBrief = true }, second = new() { IsBrief = true }, slow = new();
        var wakeFirst = StartHeld(first);
        var (wakeSecond, wakeSlow) = (_host.Start(second), _host.Start(slow));
        using (InlineWorkerExecution.Collect())
        using (InlineWorkerExecution.Collect())
        {
            wakeSlow.Wake();
            wakeFirst.Wake();
            wakeSecond.Wake();
        }
        Assert.True(second.Ran.WaitOne(TimeLimit) && slow.Ran.WaitOne(TimeLimit));
        Assert.Equal(Environment.CurrentManagedThreadId, first.Thread);
        _clock.Release();
        wakeFirst.Wake();
        Assert.True(first.Ran.WaitOne(TimeLimit));
        while (first.Iterations < 2) Assert.True(first.Ran.WaitOne(TimeLimit));
        Assert.DoesNotContain(Environment.CurrentManagedThreadId, new[] { first.Thread, second.Thread, slow.Thread });
    }

    [Fact]
    public void The_first_brief_worker_that_a_borrowed_turn_wakes_is_borrowed_and_what_that_one_wakes_is_not()
    {
        Recorder first = new() { IsBrief = true }, second = new() { IsBrief = true }, third = new() { IsBrief = true };
        var wakeThird = _host.Start(third);
        var (wakeFirst, wakeSecond) = (StartHeld(first), StartHeld(second));
        first.Turn = wakeSecond.Wake;
        second.Turn = wakeThird.Wake;
        using (InlineWorkerExecution.Collect()) wakeFirst.Wake();
        Assert.Equal((1, Environment.CurrentManagedThreadId), (first.Iterations, first.Thread));
        Assert.Equal((1, Environment.CurrentManagedThreadId), (second.Iterations, second.Thread));
        Assert.True(third.Ran.WaitOne(TimeLimit));
        Assert.NotEqual(Environment.CurrentManagedThreadId, third.Thread);
    }

    [Fact]
    public void A_worker_that_is_brief_no_more_when_its_turn_comes_takes_it_itself()
    {
        var worker = new Recorder { IsBrief = true };
        var wakeup = StartHeld(worker);
        using (InlineWorkerExecution.Collect())
        {
            wakeup.Wake();
            worker.IsBrief = false;
        }
        _clock.Release();
        Assert.True(worker.Ran.WaitOne(TimeLimit));
        Assert.NotEqual(Environment.CurrentManagedThreadId, worker.Thread);
    }

    [Fact]
    public void A_wake_up_during_a_borrowed_turn_is_not_lost()
    {
        IWakeup? self = null;
        var worker = new Recorder { IsBrief = true };
        worker.Turn = () =>
        {
            if (worker.Iterations == 1) self!.Wake();
        };
        self = StartHeld(worker);
        using (InlineWorkerExecution.Collect()) self.Wake();
        Assert.Equal((1, Environment.CurrentManagedThreadId), (worker.Iterations, worker.Thread));
        _clock.Release();
        while (worker.Iterations < 2) Assert.True(worker.Ran.WaitOne(TimeLimit));
        Assert.NotEqual(Environment.CurrentManagedThreadId, worker.Thread);
    }

    [Fact]
    public void A_turn_that_was_due_runs_on_the_own_thread_although_another_one_said_when()
    {
        var worker = new Recorder { IsBrief = true, Again = TimeSpan.FromMilliseconds(1) };
        var wakeup = _host.Start(worker);
        using (InlineWorkerExecution.Collect()) wakeup.Wake();
        while (worker.Iterations < 3) Assert.True(worker.Ran.WaitOne(TimeLimit));
        Assert.NotEqual(Environment.CurrentManagedThreadId, worker.Thread);
    }

    [Fact]
    public void Turns_never_overlap_and_each_wake_up_is_followed_by_one()
    {
        const int Wakers = 4, Rounds = 20_000;
        var (inside, asked, seen) = (0, 0, 0);
        var worker = new Recorder { IsBrief = true };
        worker.Turn = () =>
        {
            Assert.Equal(1, Interlocked.Increment(ref inside));
            Volatile.Write(ref seen, Volatile.Read(ref asked));
            Interlocked.Decrement(ref inside);
        };
        var wakeup = _host.Start(worker);
        var threads = Enumerable.Range(0, Wakers).Select(waker => new Thread(() =>
        {
            for (var i = 0; i < Rounds; i++)
            {
                using (InlineWorkerExecution.Collect())
                {
                    Interlocked.Increment(ref asked);
                    wakeup.Wake();
                }
                if (waker == 0 && i % 2 == 0) wakeup.Wake();
            }
        })).ToList();
        foreach (var thread in threads) thread.Start();
        foreach (var thread in threads) thread.Join();
        while (Volatile.Read(ref seen) < Wakers * Rounds) Assert.True(worker.Ran.WaitOne(TimeLimit));
    }

    [Fact]
    public void No_turn_runs_once_the_host_has_stopped()
    {
        using var entered = new ManualResetEventSlim();
        using var leave = new ManualResetEventSlim();
        var worker = new Recorder { IsBrief = true };
        worker.Turn = () =>
        {
            entered.Set();
            leave.Wait();
        };
        var wakeup = StartHeld(worker);
        var borrower = new Thread(() =>
        {
            using (InlineWorkerExecution.Collect()) wakeup.Wake();
        });
        borrower.Start();
        Assert.True(entered.Wait(TimeLimit));
        _clock.Release();
        var stopper = new Thread(_host.Stop);
        stopper.Start();
        Assert.False(stopper.Join(TimeSpan.FromMilliseconds(50)));
        leave.Set();
        Assert.True(stopper.Join(TimeLimit) && borrower.Join(TimeLimit));
        using (InlineWorkerExecution.Collect()) wakeup.Wake();
        Assert.Equal(1, worker.Iterations);
    }

    /// <summary>
    /// Starts a worker whose thread is blocked between two iterations until <see cref="HeldClock.Release"/>. Otherwise,
    /// that thread would immediately run the iteration that the test wants another thread to run inline.
    /// </summary>
    private IWakeup StartHeld(Recorder worker)
    {
        _clock.Hold(worker);
        var wakeup = _host.Start(worker);
        _clock.WaitUntilHeld(worker);
        return wakeup;
    }

    /// <summary>
    /// The system clock, except that it blocks the threads of selected workers when they read it. An idle worker's
    /// thread reads the clock before it sleeps.
    /// </summary>
    private sealed class HeldClock : ITimeSource
    {
        private readonly BootTimeSource _time = new();
        private readonly ConcurrentDictionary<string, ManualResetEventSlim> _held = [];
        private readonly ManualResetEventSlim _released = new();

        public MonotonicTime Now
        {
            get
            {
                if (Thread.CurrentThread.Name is { } name && _held.TryGetValue(name, out var held))
                {
                    held.Set();
                    _released.Wait();
                }
                return _time.Now;
            }
        }

        public void Hold(IWorker worker) => _held[worker.Name] = new ManualResetEventSlim();

        public void WaitUntilHeld(IWorker worker) => Assert.True(_held[worker.Name].Wait(TimeLimit));

        public void Release() => _released.Set();
    }

    private sealed class Recorder : IWorker
    {
        private int _turns;
        private int _thread;

        public string Name { get; } = Guid.NewGuid().ToString();
        public bool IsBrief { get; set; }
        public TimeSpan? Again { get; init; }
        public Action? Turn { get; set; }
        public int Iterations => Volatile.Read(ref _turns);
        public int Thread => Volatile.Read(ref _thread);
        public AutoResetEvent Ran { get; } = new(false);

        public MonotonicTime? Run()
        {
            Volatile.Write(ref _thread, Environment.CurrentManagedThreadId);
            Interlocked.Increment(ref _turns);
            Turn?.Invoke();
            Ran.Set();
            return Again is { } again ? new BootTimeSource().Now + again : null;
        }
    }
}
