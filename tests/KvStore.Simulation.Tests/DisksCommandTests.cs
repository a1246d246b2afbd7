using KvStore.Simulation.DiskFaults;

namespace KvStore.Simulation.Tests;

public sealed class DisksCommandTests
{
    [Fact]
    [Trait("Category", "Long")]
    public async Task A_search_continues_on_the_thread_pool_after_a_case()
    {
        var isOnPool = DisksCommand.RunnerOf([]).RunAsync(1).ContinueWith(_ => Thread.CurrentThread.IsThreadPoolThread,
            CancellationToken.None, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);

        Assert.True(await isOnPool);
    }
}
