namespace KvStore.Server.Workers;

/// <summary>
/// Lets a thread that wakes a worker run the worker's next iteration itself. This saves waking the worker's own thread,
/// which costs 32 µs at each step of the write path (docs/internals/decisions/threads.md). It happens only within
/// <see cref="Collect"/>, and only if the worker's next iteration is short and does not block. A thread runs at most
/// two iterations inline: one of the first such worker that it wakes, and one of the first such worker that this
/// iteration wakes. A longer chain would delay the thread's own work.
/// </summary>
internal static class InlineWorkerExecution
{
    [ThreadStatic] private static bool _collecting;
    [ThreadStatic] private static WorkerThread? _taken;

    /// <summary>
    /// Opens a scope that captures the first worker with brief iterations that this thread wakes. When the scope ends,
    /// this thread runs that worker's iteration, and then that of the first such worker that it wakes. The thread must
    /// hold no lock at that point. A nested scope has no effect.
    /// </summary>
    public static Scope Collect()
    {
        var outermost = !_collecting;
        _collecting = true;
        return new Scope(outermost);
    }

    /// <summary>Returns true if the calling thread will run the worker's iteration when its scope ends.</summary>
    public static bool TryTake(WorkerThread worker)
    {
        if (!_collecting || _taken is not null) return false;
        _taken = worker;
        return true;
    }

    private static void RunInline()
    {
        var taken = _taken;
        _taken = null;
        taken?.RunInline();
    }

    public readonly ref struct Scope(bool outermost)
    {
        public void Dispose()
        {
            if (!outermost) return;
            RunInline();
            _collecting = false;
            RunInline();
        }
    }
}
