using KvStore.Client;
using KvStore.Client.Recipes;
using KvStore.Client.Transactions;

namespace KvStore.Server.Tests.EndToEnd;

public sealed class AnywhereKeyspaceTests(SingleNode node) : DivisibleKeysTests(node), IClassFixture<SingleNode>
{
    protected override string Keyspace => "anywhere";

    [Fact]
    public async Task Transactions_take_any_keys_and_no_prefix_needs_to_be_spread()
    {
        await using var client = await ConnectAsync("");
        for (var round = 1; round <= 2; round++)
        {
            await client.Transaction().Then(KvOperation.Put("1", "x"), KvOperation.Put("2/a/b", "x")).CommitAsync();
            var deleted = await client.Transaction().Then(KvOperation.Delete(new KvRange(default, "3"))).CommitAsync();
            Assert.Equal(2, deleted.Delete(0).Deleted);
            if (round == 1) await CutAsync(client, "2/a/");
        }

        var refusal = await Assert.ThrowsAsync<KvPreconditionFailedException>(
            () => client.Cluster.SpreadPrefixAsync("2/"));
        Assert.Contains("at any key", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Recipes_on_one_key_and_fenced_writes_continue_when_their_key_moves()
    {
        await using var client = await ConnectAsync("");
        await using var held = await client.Locks.AcquireAsync("fence", new() { TimeToLive = TimeSpan.FromMinutes(5) });
        var fenced = new KvWriteOptions { Fence = held.Fence };
        var first = await NextIdAsync();
        await client.PutAsync("i/fenced", "before", fenced);
        await CutAsync(client, "i");

        Assert.True(await NextIdAsync() > first);
        await client.PutAsync("i/fenced", "after", fenced);
        await held.ReleaseAsync();
        await using var successor = await client.Locks.AcquireAsync(held.Name);
        await Assert.ThrowsAsync<KvFencedException>(async () => await client.PutAsync("i/fenced", "late", fenced));

        async Task<long> NextIdAsync()
        {
            await using var ids = new KvUniqueIds(client, "order", workers: 1);
            return await ids.NextAsync();
        }
    }

    protected override Task AllowCutsAsync(KvClient client, string prefix) =>
        client.Keyspaces.CreateAsync(Keyspace, new KvKeyspaceOptions { IfNotExists = true });
}
