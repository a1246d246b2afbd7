using System.Collections.Concurrent;

namespace KvStore.Cli.Tests.SimulatedBackups;

/// <summary>
/// Lets the main thread and the thread pool's only worker take turns. The SDK and the server continue on the pool, so
/// they run only during <see cref="Run"/>, in a repeatable order, and never at the same time as a scenario's own code.
/// </summary>
internal static class PoolWorker
{
    private static readonly BlockingCollection<Func<Task>> Jobs = [];
    private static readonly BlockingCollection<Task> Finished = [];

    static PoolWorker()
    {
        ThreadPool.GetMaxThreads(out var workers, out _);
        Assert.True(workers == 1, "A test that uses a virtual cluster through the SDK must be a [Scenario].");
        _ = Task.Run(async () =>
        {
            // Waiting for a job blocks the worker.
            foreach (var job in Jobs.GetConsumingEnumerable())
            {
                var task = job();
                await task.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                Finished.Add(task);
            }
        });
    }

    public static void Run(Func<Task> job)
    {
        Jobs.Add(job);
        Finished.Take().GetAwaiter().GetResult();
    }
}
