using KvStore.Node.Time;
using KvStore.Node.Workers;
using KvStore.Server.Telemetry.Stalls;

namespace KvStore.Server.Hosting.Turns;

/// <summary>Gives every worker a thread of its own; see <see cref="WorkerThread"/> for who takes its turns.</summary>
internal sealed class ThreadWorkerHost(ITimeSource time) : IWorkerHost
{
    private readonly List<WorkerThread> _threads = [];
    private volatile bool _stopping;

    /// <summary>
    /// Called on the thread that took the turn when an exception leaves a worker; the worker runs no more.
    /// </summary>
    public Action<IWorker, Exception>? Crashed { get; set; }

    /// <summary>Receives the long turns and late timers of the workers that calls wait for.</summary>
    public StallMonitor? Stalls { get; init; }

    public bool IsStopping => _stopping;

    public ITimeSource Time => time;

    public IWakeup Start(IWorker worker)
    {
        var thread = new WorkerThread(this, worker);
        lock (_threads) _threads.Add(thread);
        thread.Start();
        return thread;
    }

    /// <summary>
    /// On threads of their own: a step may wait for work that the thread pool does, and would keep it from there.
    /// </summary>
    public void DoAll(IReadOnlyList<Action> steps)
    {
        var next = -1;
        var threads =
            Enumerable.Range(0, Math.Min(steps.Count, Environment.ProcessorCount)).Select(
                _ => Task.Factory.StartNew(DoNext, CancellationToken.None, TaskCreationOptions.LongRunning,
                    TaskScheduler.Default));
        Task.WhenAll(threads).GetAwaiter().GetResult();

        void DoNext()
        {
            for (int i; (i = Interlocked.Increment(ref next)) < steps.Count;) steps[i]();
        }
    }

    public void Stop()
    {
        _stopping = true;
        WorkerThread[] threads;
        lock (_threads) threads = [.. _threads];
        foreach (var thread in threads) thread.End();
        foreach (var thread in threads) thread.Join();
    }
}
