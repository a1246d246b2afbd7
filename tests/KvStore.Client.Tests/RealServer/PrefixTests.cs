using KvStore.Client.Leases;
using KvStore.Client.Recipes;
using KvStore.Client.Transactions;
using Microsoft.Extensions.Configuration;

namespace KvStore.Client.Tests.RealServer;

public sealed class PrefixTests(SingleNode node) : SharedNode(node)
{
    [Fact]
    public async Task A_view_sees_only_its_own_keys_and_without_the_prefix()
    {
        var view = Client.WithPrefix("b/");
        foreach (var outside in (string[])["a", "b/", "b0"]) await Client.PutAsync(outside, "outside");
        var first = await view.PutAsync("x", "1");
        await view.IncrementAsync("y/z");

        Assert.Equal("1", await Root.GetStringAsync($"{Prefix}b/y/z"));
        Assert.Equal("x", (await view.GetAsync("x"))!.Value.KeyText);
        Assert.Equal("x", (await view.CompareAndSwapAsync("x", "0", "2")).Current!.Value.KeyText);
        Assert.Equal("x", (await view.CompareAndDeleteAsync("x", "0")).Current!.Value.KeyText);
        Assert.Equal(["x", "y/z"], await KeysAsync(view.ScanAsync(KvRange.All)));
        Assert.Equal(["y/z"], await KeysAsync(view.ScanAsync(KvRange.From("y"))));
        Assert.Equal(1, await view.CountAsync(new KvRange(default, "y")));
        await Assert.ThrowsAsync<KvInvalidArgumentException>(async () => await view.GetAsync(""));
        await Assert.ThrowsAsync<KvInvalidArgumentException>(
            async () => await view.Transaction().Then(KvOperation.Put("", "v")).CommitAsync());

        var batch = await view.WatchAsync(KvRange.All, new() { FromRevision = first.Revision }).FirstAsync();
        Assert.Equal("x", batch.Events[0].KeyText);
        Assert.Equal(2, await view.DeleteAsync(KvRange.All));
        var resumed = new KvWatchOptions { ResumeFrom = batch.ResumeToken, Previous = KvWatchPrevious.Include };
        var deleted = await view.WatchAsync(KvRange.All, resumed).SelectMany(each => each.Events)
            .FirstAsync(change => change.Kind == KvWatchEventKind.Delete);
        Assert.Equal(("x", "x"), (deleted.KeyText, deleted.Previous!.Value.KeyText));
        Assert.Equal(["a", "b/", "b0"], await KeysAsync(Client.ScanAsync(KvRange.All)));
    }

    [Fact]
    public async Task Every_part_of_a_transaction_is_relative_even_when_it_is_committed_twice()
    {
        await Client.PutAsync("a/1", "old");
        var transaction = Client.Transaction().When(KvCompare.Exists("a/1"), KvCompare.Exists(KvRange.All))
            .Then(KvOperation.Put("a/1", "new", previous: KvPrevious.Returned), KvOperation.Get(KvRange.All),
                KvOperation.Nested([KvCompare.Missing("b/1")], [KvOperation.Put("b/1", "")],
                    [KvOperation.Delete(KvRange.Prefix("b/"), KvPrevious.Returned)]),
                KvOperation.Get("a/1"), KvOperation.Delete("c"));
        var first = await transaction.CommitAsync();
        Assert.Equal(["a/1", "a/1", "a/1"],
            [first.Put(0).Previous!.Value.KeyText, first.Get(1).Entries.Single().KeyText,
                first.Get(3).Entry!.Value.KeyText]);
        var second = await transaction.CommitAsync();
        Assert.Equal("b/1", Assert.IsType<KvDeleteResult>(second.Nested(2).Results[0]).Previous.Single().KeyText);
        Assert.Equal([$"{Prefix}a/1"], await KeysAsync(Root.ScanAsync(Prefix)));
    }

    [Fact]
    public async Task RunAsync_and_snapshots_are_relative()
    {
        var view = Client.WithPrefix("b/");
        await Client.PutAsync("c", "outside");
        await view.PutAsync("old/1", "");
        await view.PutAsync("single", "");
        var snapshot = await view.SnapshotAsync();
        await view.RunAsync(async tx =>
        {
            Assert.Equal("single", (await tx.GetAsync("single"))!.Value.KeyText);
            tx.Delete("single");
            tx.Delete(KvRange.Prefix("old/"));
            tx.Put("new", "");
            await tx.IncrementAsync("count", await tx.CountAsync(KvRange.All));
            Assert.Equal(["count", "new"], await KeysAsync(tx.ScanAsync(KvRange.All)));
        });
        Assert.Equal(["b/count", "b/new", "c"], await KeysAsync(Client.ScanAsync(KvRange.All)));
        Assert.Equal(["old/1", "single"], await KeysAsync(snapshot.ScanAsync(KvRange.All)));
        var next = await view.WatchAsync(KvRange.All, new() { ResumeFrom = snapshot.ResumeToken }).FirstAsync();
        Assert.Equal(4, next.Events.Count);
        Assert.True(next.Events[0].Revision > snapshot.RevisionOf("new"));
    }

    [Fact]
    public async Task Locks_elections_and_leases_are_relative_and_a_fence_works_through_any_client()
    {
        await using var leadership = await Client.Elections.CampaignAsync("job", "a");
        await leadership.ProclaimAsync("b");
        Assert.Equal(("job", $"{Prefix}job"), (leadership.Name, leadership.Fence.Lock));
        Assert.Equal("b", (await Root.Elections.LeaderAsync($"{Prefix}job"))!.Value);
        Assert.Equal("b", (await Client.Elections.LeaderAsync("job"))!.Value);
        Assert.Equal("b", (await Client.Elections.ObserveAsync("job").FirstAsync())!.Value);
        Assert.Null(await Client.Locks.TryAcquireAsync("job"));
        var described = await Client.Locks.DescribeAsync("job");
        Assert.Equal(("job", leadership.FencingToken), (described.Name, described.FencingToken));
        await Assert.ThrowsAsync<KvInvalidArgumentException>(() => Client.Locks.AcquireAsync(""));

        var inner = Client.WithPrefix("inner/");
        await using var lease = await inner.Leases.GrantAsync(Patiently.Limit, new() { NearKey = "k" });
        var options = new KvWriteOptions { Fence = leadership, Lease = lease };
        await inner.PutAsync("k", "", options);
        await Client.PutAsync("outer", "", options);
        Assert.Equal([new KvLeaseKey("default", "k")],
            (await inner.Leases.TimeToLiveAsync(lease, KvLeaseContent.TimesAndKeys)).Keys);
        await leadership.ResignAsync();
        Assert.Null(await Client.Elections.LeaderAsync("job"));
    }

    [Fact]
    public async Task A_view_is_closed_with_its_client_and_not_the_reverse()
    {
        await Client.DisposeAsync();
        await Client.PutAsync("k", "v");
        Assert.Throws<KvInvalidArgumentException>(() => Client.WithPrefix(new string('p', 512)));
        await Root.DisposeAsync();
        await Assert.ThrowsAsync<ObjectDisposedException>(async () => await Client.GetAsync("k"));
    }

    [Fact]
    public async Task A_configuration_source_connects_by_itself_and_follows_changes()
    {
        await Client.PutAsync("config/Prices/Currency", "EUR");
        using var configuration = new ConfigurationManager();
        configuration.AddKvStore($"{Endpoint};Prefix={Prefix};Timeout=1m", "config/");
        Assert.Equal("EUR", configuration["Prices:Currency"]);
        await Client.PutAsync("config/Prices/Currency", "CHF");
        await Patiently.UntilAsync(() => configuration["Prices:Currency"] == "CHF", "the setting is reloaded");
    }

    private static async Task<List<string>> KeysAsync(IAsyncEnumerable<KvEntry> scan) =>
        await scan.Select(entry => entry.KeyText).ToListAsync();
}
