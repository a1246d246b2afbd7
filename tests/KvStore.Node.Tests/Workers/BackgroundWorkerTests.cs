using System.Runtime.CompilerServices;
using KvStore.Node.Time;
using KvStore.Node.Workers;
using KvStore.Raft;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.Node.Tests.Workers;

public sealed class BackgroundWorkerTests : ITimeSource
{
    public MonotonicTime Now => default;

    [Fact]
    public void An_idle_worker_does_not_keep_its_last_work_in_memory()
    {
        var worker = new BackgroundWorker(this, new NodeFailure(NullLogger.Instance), "loader");
        var state = PostAndRun(worker);

        GC.Collect();

        Assert.False(state.IsAlive);
        GC.KeepAlive(worker);
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private static WeakReference PostAndRun(BackgroundWorker worker)
    {
        var state = new byte[1];
        worker.Post(() => state[0]++);
        worker.Run();
        Assert.Equal(1, state[0]);
        return new WeakReference(state);
    }
}
