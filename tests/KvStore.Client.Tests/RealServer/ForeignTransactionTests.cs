using KvStore.Client.Recipes;

namespace KvStore.Client.Tests.RealServer;

/// <summary>
/// Tests enqueuing jobs and appending events in a transaction that was started by a different client than the queue or
/// event stream uses.
/// </summary>
public sealed class ForeignTransactionTests(SingleNode node) : SharedNode(node)
{
    private KvWorkQueue Queue => new(Client, "q");

    private KvEventStream Events => new(Client, "s");

    [Fact]
    public async Task They_arrive_from_another_prefix_and_from_another_client_of_the_cluster()
    {
        await using var other = await SingleNode.ConnectAsync([Endpoint]);
        foreach (var keys in (KvClient[])[Root, Client.WithPrefix("inner/"), other])
        {
            var (id, version) = await keys.RunAsync(async transaction =>
                (await Queue.EnqueueAsync(transaction, "job"), await Events.AppendAsync(transaction, ["event"])));
            var job = await Queue.TryTakeAsync(new() { TimeToLive = TimeSpan.FromHours(1) });
            Assert.Equal((id, version), (job?.Id, await Events.GetVersionAsync()));
            await job!.CompleteAsync();
        }
    }

    [Fact]
    public Task They_are_refused_in_another_keyspace() => AssertRefusedAsync(Client.Keyspace("etcd"), "'etcd'");

    [Fact]
    public async Task They_are_refused_in_another_cluster()
    {
        var second = new SingleNode();
        try
        {
            await second.InitializeAsync();
            await using var other = await second.ConnectAsync();
            await AssertRefusedAsync(other.WithPrefix(Prefix), "another cluster");
        }
        finally
        {
            await second.DisposeAsync();
        }
    }

    private async Task AssertRefusedAsync(IKvOperations keys, string cause)
    {
        Assert.Contains(cause, (await Assert.ThrowsAsync<KvInvalidArgumentException>(
            () => keys.RunAsync(transaction => Queue.EnqueueAsync(transaction, "job")))).Message);
        Assert.Contains(cause, (await Assert.ThrowsAsync<KvInvalidArgumentException>(
            () => keys.RunAsync(transaction => Events.AppendAsync(transaction, ["event"])))).Message);
        Assert.Equal((0, 0), (await keys.CountAsync(KvRange.All), await Client.CountAsync(KvRange.All)));
    }
}
