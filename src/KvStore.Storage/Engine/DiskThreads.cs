namespace KvStore.Storage.Engine;

/// <summary>
/// Dedicated threads that read and write the record logs of this process. The .NET thread pool is not used, because all
/// of its threads may be blocked waiting for these reads, and it adds only one or two threads per second.
/// </summary>
internal static class DiskThreads
{
    /// <summary>The number of threads, and therefore the maximum number of concurrent disk requests.</summary>
    private const int Count = 16;
    private const int StackBytes = 256 << 10;

    /// <summary>
    /// The queued work. The queue also serves as the lock and monitor. .NET's blocking collections spin before they
    /// wait, which would take a fifth of the CPU time of gets that read the disk.
    /// </summary>
    private static readonly Queue<Action> Transfers = new();
    private static bool _isStarted;

    /// <summary>Queues an action for one of the threads. The action must not throw.</summary>
    public static void Queue(Action transfer)
    {
        lock (Transfers)
        {
            for (var i = 0; i < Count && !_isStarted; i++)
                new Thread(Run, StackBytes) { IsBackground = true, Name = "record log" }.UnsafeStart();
            _isStarted = true;
            Transfers.Enqueue(transfer);
            Monitor.Pulse(Transfers);
        }
    }

    /// <summary>Runs a function that may wait for the disk. The caller continues on the thread pool.</summary>
    public static Task<T> RunAsync<T>(Func<T> read)
    {
        var done = new TaskCompletionSource<T>(TaskCreationOptions.RunContinuationsAsynchronously);
        Queue(() =>
        {
            try
            {
                done.SetResult(read());
            }
            catch (Exception failure)
            {
                done.SetException(failure);
            }
        });
        return done.Task;
    }

    private static void Run()
    {
        while (true) RunNext();
    }

    /// <summary>
    /// Waits for the next action and runs it. This is a separate method so that a waiting thread holds no reference to
    /// its last action.
    /// </summary>
    private static void RunNext()
    {
        Action? transfer;
        lock (Transfers)
            while (!Transfers.TryDequeue(out transfer)) Monitor.Wait(Transfers);
        transfer();
    }
}
