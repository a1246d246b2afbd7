namespace KvStore.Server.Hosting.Turns;

/// <summary>
/// A turn of a worker that this thread has woken and takes itself, where the worker's own thread would have to be woken
/// for it: on the way of a write every such hand-off costs a sleeping thread's wake-up, 32 µs
/// (docs/internals/decisions/threads.md). Only within <see cref="Collect"/>, and no more than two: of the first brief
/// worker that is woken, and of the first one that its turn wakes. A longer chain would keep this thread from its own
/// work.
/// </summary>
internal static class BorrowedTurns
{
    [ThreadStatic] private static bool _collecting;
    [ThreadStatic] private static WorkerThread? _taken;

    /// <summary>
    /// Until the scope ends, the first brief worker that this thread wakes is kept, and takes its turn here at the end,
    /// and so is the first that this turn wakes: the thread must hold no lock then. A scope within another adds
    /// nothing.
    /// </summary>
    public static Scope Collect()
    {
        var outermost = !_collecting;
        _collecting = true;
        return new Scope(outermost);
    }

    /// <summary>True when the turn will be taken here, soon.</summary>
    public static bool TryTake(WorkerThread worker)
    {
        if (!_collecting || _taken is not null) return false;
        _taken = worker;
        return true;
    }

    private static void TakeTurn()
    {
        var taken = _taken;
        _taken = null;
        taken?.TakeTurn();
    }

    public readonly ref struct Scope(bool outermost)
    {
        public void Dispose()
        {
            if (!outermost) return;
            TakeTurn();
            _collecting = false;
            TakeTurn();
        }
    }
}
