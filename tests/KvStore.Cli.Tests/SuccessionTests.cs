using System.Net;
using KvStore.Client;
using KvStore.Client.Indexes;
using KvStore.Client.Transactions;

namespace KvStore.Cli.Tests;

public sealed class SuccessionTests
{
    /// <summary>Each new client begins at a random endpoint, so several are needed to try both.</summary>
    private const int NewClients = 8;

    [Fact]
    public async Task Clients_that_list_both_sites_use_the_newest_open_one()
    {
        await using var sites = await TwoSites.StartAsync();
        await sites.FollowAsync(sites.B);
        await AssertNewClientsUseAsync(sites, sites.A);
        await using var reader = await sites.ConnectAsync();
        await using var scanner = await sites.ConnectAsync();
        await using var idle = await sites.ConnectAsync();
        await idle.PutAsync("k", "a");
        await using var watcher = await sites.ConnectAsync();
        await using var watch = watcher.WatchAsync(KvRange.Prefix("k"),
            new KvWatchOptions { Bookmarks = KvWatchBookmarks.Deliver }).GetAsyncEnumerator();
        Assert.True(await watch.MoveNextAsync());

        await sites.WithBothAsync("switchover", sites.B);
        await TwoSites.RunAsync(sites.B, "put", "k", "b");
        Assert.Equal("b", await reader.GetStringAsync("k"));
        Assert.Equal("b", (await scanner.ScanAsync(KvRange.Prefix("k")).SingleAsync()).ValueText);
        await Assert.ThrowsAsync<KvCompactedException>(async () =>
        {
            while (await watch.MoveNextAsync()) continue;
        }).WaitAsync(Patiently.Limit);
        await AssertNewClientsUseAsync(sites, sites.B);

        await sites.WipeAsync(sites.A);
        await sites.FollowAsync(sites.A);
        await sites.LoseAsync(sites.B);
        await TwoSites.RunAsync(sites.A, "standby", "promote", sites.Location, "--yes");
        await idle.PutAsync("k", "a again");
        Assert.Equal("a again", await reader.GetStringAsync("k"));

        // Each site now lists the other among its predecessors, and only the earlier one answers.
        await sites.B.InitializeAsync();
        await sites.LoseAsync(sites.A);
        Assert.NotNull(await reader.Dispatcher.Topology.RefreshAsync());
        await sites.A.InitializeAsync();
        Assert.Equal("a again", await reader.GetStringAsync("k"));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_client_that_starts_while_the_primary_is_down_leaves_the_standby()
    {
        await using var sites = await TwoSites.StartAsync();
        await sites.FollowAsync(sites.B);
        await sites.LoseAsync(sites.A);
        await using var reader = await sites.ConnectAsync();
        await sites.A.InitializeAsync();
        await TwoSites.RunAsync(sites.A, "put", "k", "new");
        await Patiently.UntilAsync(async () => await reader.GetStringAsync("k") == "new", "the reader has moved");
    }

    [Fact]
    public async Task A_replaced_primary_serves_only_stale_reads()
    {
        await using var cluster = await Testing.KvTestCluster.StartAsync();
        var (client, standby) = (cluster.Client, new Backup.KvStandby(cluster.Client));
        await client.PutAsync("user/1", """{"email":"ada"}""");
        await client.Indexes.CreateAsync(new("user/", "email", new KvIndexField("/email")));
        Func<Task>[] reads =
        [
            async () => await client.GetAsync("user/1"),
            async () => await client.GetAsync("user/1", new KvReadOptions { Consistency = KvConsistency.Follower }),
            async () => await client.CountAsync(KvRange.All),
            async () => await (await client.SnapshotAsync()).GetAsync("user/1"),
            async () => await client.Transaction().Then(KvOperation.Get("user/1")).CommitAsync(),
            async () => await client.Transaction().AcrossRanges()
                .Then(KvOperation.Get("a/1"), KvOperation.Get("z/1")).CommitAsync(),
            () => client.Indexes.QueryAsync("user/", "email"),
            () => client.Elections.LeaderAsync("leader"),
        ];
        await standby.CloseAsync();
        foreach (var read in reads) await read();

        var own = (await client.Cluster.MapAsync()).ClusterId;
        Assert.Equal((2, 2, 0), (await CloseAsync(own), await CloseAsync("site-b"), await CloseAsync("0b")));
        await Assert.AllAsync(reads, async read => Assert.Equal(KvErrorReason.Standby,
            (await Assert.ThrowsAsync<KvPreconditionFailedException>(read)).Reason));
        Assert.NotNull(await client.GetAsync("user/1", new KvReadOptions { Consistency = KvConsistency.Stale }));
        using var http = new HttpClient { BaseAddress = new Uri(cluster.Endpoints[0]) };
        using var health = await http.GetAsync(new Uri("/health", UriKind.Relative));
        Assert.Equal(HttpStatusCode.ServiceUnavailable, health.StatusCode);

        await standby.ReopenAsync();
        foreach (var read in reads) await read();

        async Task<int> CloseAsync(string successor) => (await CliRun.OfAsync(
            ["standby", "close", "--successor", successor, "--timeout", "1m"], cluster.ConnectionString)).ExitCode;
    }

    private static async Task AssertNewClientsUseAsync(TwoSites sites, SingleNode open)
    {
        await using var direct = await open.ConnectAsync();
        var (both, id) = ($"{sites.A.Endpoint},{sites.B.Endpoint}", (await direct.Cluster.MapAsync()).ClusterId);
        for (var i = 0; i < NewClients; i++)
        {
            var put = await CliRun.OfAsync(["put", $"new/{i}", id, "--timeout", "1m"], both);
            Assert.True(put.ExitCode == 0, put.Error);
            Assert.Equal(id, await direct.GetStringAsync($"new/{i}"));
            await using var lazy = KvClient.Create(both, new KvClientOptions { Timeout = Patiently.Limit });
            await lazy.Leases.GrantUnattendedAsync(TimeSpan.FromMinutes(1));
            Assert.Equal(id, (await lazy.Cluster.MapAsync()).ClusterId);
        }
    }
}
