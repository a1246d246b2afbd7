using Grpc.Core;

namespace KvStore.Client.Tests;

/// <summary>
/// Tests the timeouts of the bulk transport. The tests use a fake node, because a real node cannot advance the client's
/// clock per request.
/// </summary>
public sealed class BulkTimeoutTests
{
    private static readonly TimeSpan Timeout = TimeSpan.FromHours(1), TimeLimit = TimeSpan.FromSeconds(60);

    /// <summary>Writes of one key wait in the line of that key, and writes of distinct keys in the stream.</summary>
    [Theory]
    [InlineData(1)]
    [InlineData(40)]
    public async Task A_bulk_write_expires_if_the_node_is_silent_but_not_while_it_waits_behind_earlier_writes(
        int keys)
    {
        var clock = new ClientClock();
        await using var cluster = await FakeCluster.StartAsync(nodes: 1);
        await using var client = await cluster.ConnectAsync(KvTransport.Bulk, o =>
        {
            (o.TimeProvider, o.Timeout) = (clock, Timeout);
            // With a shorter backoff, the client might open a new stream before it fails the unsent writes.
            o.BackoffMin = o.BackoffMax = TimeSpan.FromMilliseconds(500);
        });
        await client.PutAsync("a", "0");

        // Each put is large enough to fill a request. Before the node answers a request, it waits until the previous
        // put has returned, and then advances the client's clock by a quarter of the timeout.
        using var returned = new SemaphoreSlim(0);
        var answered = 0;
        cluster.Node(1).OnBatch = () =>
        {
            Assert.True(returned.Wait(TimeLimit));
            clock.Advance(Timeout / 4);
            if (++answered < 16) return;
            // The stream breaks while flow control still holds writes back. These writes must be retried.
            cluster.Node(1).OnBatch = null;
            throw new RpcException(new Status(StatusCode.Unavailable, "broken by the test"));
        };
        var puts = Enumerable.Range(0, 40).Select(async number =>
        {
            await client.PutAsync($"a{number % keys}", new byte[60 << 10]);
            returned.Release();
        }).ToList();
        returned.Release();
        await Task.WhenAll(puts).WaitAsync(TimeLimit);

        cluster.Node(1).Next(Fate.Silence);
        var unanswered = client.PutAsync("a", "1").AsTask();
        var behind = client.PutAsync("a", "2").AsTask();
        Assert.True(await cluster.Node(1).Silenced.WaitAsync(TimeLimit));
        clock.Advance(2 * Timeout);
        await Assert.ThrowsAsync<KvTimeoutException>(() => unanswered.WaitAsync(TimeLimit));
        await Assert.ThrowsAsync<KvTimeoutException>(() => behind.WaitAsync(TimeLimit));
    }
}
