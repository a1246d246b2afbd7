using KvStore.Client;
using KvStore.Client.Transactions;

namespace KvStore.Server.Tests.EndToEnd;

/// <summary>Tests how clients with a stale cluster map see keyspaces that another client creates and drops.</summary>
public sealed class KeyspaceTests(SingleNode node) : IClassFixture<SingleNode>
{
    [Fact]
    public async Task A_client_with_an_old_map_finds_a_new_keyspace_and_learns_of_its_drop()
    {
        await using var admin = await node.ConnectAsync();
        await using var client = await node.ConnectAsync();
        var keys = client.Keyspace("carts");
        await admin.Keyspaces.CreateAsync("carts");
        await keys.PutAsync("a", "1");
        await using var watch = keys.WatchAsync(KvRange.All).GetAsyncEnumerator();
        var next = watch.MoveNextAsync().AsTask();

        await admin.Keyspaces.DropAsync("carts");

        await Assert.ThrowsAsync<KvNotFoundException>(() => next);
        var refused = await Assert.ThrowsAsync<KvNotFoundException>(async () => await keys.PutAsync("a", "2"));
        Assert.Equal(KvOutcome.NotApplied, refused.Outcome);
        await Assert.ThrowsAsync<KvNotFoundException>(async () => await keys.CountAsync(KvRange.All));
    }

    [Fact]
    public async Task Scans_snapshots_and_resume_tokens_do_not_continue_in_a_new_keyspace_of_the_same_name()
    {
        await using var admin = await node.ConnectAsync();
        await using var client = await node.ConnectAsync();
        var (keys, old) = (client.Keyspace("orders"), await admin.Keyspaces.CreateAsync("orders"));
        await admin.Cluster.SplitRangeAsync("m", new KvSplitOptions { Keyspace = "orders" });
        foreach (var key in (string[])["a", "x"]) await keys.PutAsync(key, "old");
        var snapshot = await keys.SnapshotAsync();
        await using var scan = keys.ScanAsync(KvRange.All).GetAsyncEnumerator();
        Assert.True(await scan.MoveNextAsync());

        await admin.Keyspaces.DropAsync(old);
        await admin.Keyspaces.CreateAsync("orders");
        await admin.Keyspaces.DropAsync(old);
        await keys.PutAsync("x", "new");

        await Assert.ThrowsAsync<KvNotFoundException>(async () => await scan.MoveNextAsync());
        await Assert.ThrowsAsync<KvCompactedException>(async () => await snapshot.GetAsync("x"));
        await Assert.ThrowsAsync<KvCompactedException>(async () =>
            await keys.WatchAsync(KvRange.All, new KvWatchOptions { ResumeFrom = snapshot.ResumeToken }).FirstAsync());
        Assert.Equal(["x"], await keys.ScanAsync(KvRange.All).Select(entry => entry.KeyText).ToListAsync());
    }

    [Fact]
    public async Task The_snapshot_of_a_backup_may_name_as_many_keyspaces_as_a_cluster_can_have()
    {
        await using var client = await node.ConnectAsync();

        var ranges = await client.Cluster.History.SnapshotAsync(new([.. Enumerable.Repeat("etcd", 256)], KvRange.All));

        Assert.Equal("etcd", Assert.Single(ranges).Range.Keyspace);
    }

    [Theory]
    [InlineData(KvTransport.Session)]
    [InlineData(KvTransport.Unary)]
    public async Task A_write_above_the_quota_fails_at_once_with_its_own_exception(KvTransport transport)
    {
        await using var client = await KvClient.ConnectAsync([node.Endpoint],
            new KvClientOptions { Transport = transport, Timeout = Patiently.Limit });
        var name = transport == KvTransport.Session ? "session" : "unary";
        await client.Keyspaces.CreateAsync(name, new KvKeyspaceOptions { QuotaBytes = 4 });
        var keys = client.Keyspace(name);
        await keys.PutAsync("a", "123");

        var refused = await Assert.ThrowsAsync<KvQuotaExceededException>(async () => await keys.PutAsync("b", "1"));
        Assert.Equal((KvOutcome.NotApplied, false), (refused.Outcome, refused.IsTransient));
        await Assert.ThrowsAsync<KvQuotaExceededException>(
            async () => await keys.Transaction().Then(KvOperation.Put("b", "1")).CommitAsync());
        await keys.DeleteAsync("a");
        await keys.PutAsync("b", "1");
    }
}
