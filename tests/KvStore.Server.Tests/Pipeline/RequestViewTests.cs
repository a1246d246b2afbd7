using KvStore.Node;

namespace KvStore.Server.Tests.Pipeline;

/// <summary>
/// HTTP API requests share the node's routing state, and leave no session or reserved memory behind.
/// </summary>
public sealed class RequestViewTests(PipelineNode node) : IClassFixture<PipelineNode>
{
    private KvNode Node => node.Home.Server.Node!;

    [Fact]
    public async Task A_recipe_without_an_idempotency_key_opens_no_session()
    {
        var before = Node.Status().Replicas.Sum(replica => replica.Sessions);

        (await node.Api().PostAsync("queues/mail/jobs", "hello")).Expect(200);
        for (var i = 0; i < 2; i++)
            (await node.Api().PostAsync("rate-limiters/api/acquire", """{"limit":9,"windowMs":600000}""")).Expect(200);

        Assert.Equal(before, Node.Status().Replicas.Sum(replica => replica.Sessions));
    }

    [Fact]
    public async Task A_watch_is_counted_at_its_size_until_it_closes()
    {
        await using (var events = node.Api().WatchAsync("watch?key=a").GetAsyncEnumerator())
        {
            Assert.True(await events.MoveNextAsync());
            Assert.Equal(MemoryPlan.BytesPerHttpStream, Node.Memory.StreamBytes);
        }
        // The node notices the closed connection when it sends an event, so the test causes one.
        await node.Api().PutAsync("a", "1");
        await Patiently.UntilAsync(() => Node.Memory.StreamBytes == 0, "the watch is no longer counted");
    }

    [Fact]
    public async Task A_list_sees_a_keyspace_as_soon_as_the_node_does()
    {
        var api = node.Api("young");
        await using var client = await node.Home.ConnectAsync();
        (await api.GetAsync("keys")).Expect(404);

        await client.Keyspaces.CreateAsync("young");
        await api.PutAsync("k", "v");
        Assert.Single((await api.GetAsync("keys")).Expect(200).Json["items"]!.AsArray());

        await client.Keyspaces.DropAsync("young");
        (await api.GetAsync("keys")).Expect(404);
    }
}
