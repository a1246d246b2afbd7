using KvStore.Client.Recipes;
using KvStore.Protocol.V1.Locking;

namespace KvStore.Client.Tests.CrossRange;

/// <summary>Counts the calls with which concurrent callers acquire permits.</summary>
public sealed class SemaphoreCallTests(SingleNode node) : CrossRangeTest(node)
{
    [Fact]
    public async Task Concurrent_callers_share_the_read_of_the_gate_and_try_one_slot_each()
    {
        const int callers = 16;
        var calls = new RecordedCalls();
        await using var client = Connect(calls);
        var semaphore = new KvSemaphore(client, "calls", callers);
        var permits = await Task.WhenAll(Enumerable.Range(0, callers)
            .Select(_ => semaphore.AcquireAsync(new() { TimeToLive = Hour })));
        foreach (var permit in permits) await permit.DisposeAsync();

        Assert.Equal(callers, calls.Of<AcquireLockRequest>().Count());
        Assert.InRange(calls.Of<DescribeLockRequest>().Count(call => call.Request.Name == "semaphore/calls/gate"), 1,
            callers / 2);
    }
}
