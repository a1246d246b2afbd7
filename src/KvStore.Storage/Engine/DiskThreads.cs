namespace KvStore.Storage.Engine;

/// <summary>
/// The threads of this process that read and write record logs. None is lent by the runtime's pool: all of those may
/// stand waiting for what is to be read, and the pool adds one or two a second.
/// </summary>
internal static class DiskThreads
{
    /// <summary>What disks are asked for at once.</summary>
    private const int Count = 16;
    private const int StackBytes = 256 << 10;

    /// <summary>
    /// Its own lock and monitor. The runtime's blocking collections spin before they wait, which takes a fifth of the
    /// CPU time of gets that read the disk.
    /// </summary>
    private static readonly Queue<Action> Transfers = new();
    private static bool _isStarted;

    /// <summary>Runs it soon. It lets no exception out.</summary>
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

    private static void Run()
    {
        while (true) RunNext();
    }

    /// <summary>A method of its own, so that a waiting thread keeps no finished transfer alive.</summary>
    private static void RunNext()
    {
        Action? transfer;
        lock (Transfers)
            while (!Transfers.TryDequeue(out transfer)) Monitor.Wait(Transfers);
        transfer();
    }
}
