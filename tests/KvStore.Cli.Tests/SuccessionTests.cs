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
        await Patiently.UntilAsync(async () => await reader.GetStringAsync("k", TwoSites.Stale) == "new",
            "the reader has moved");
    }

    [Fact]
    public async Task A_trial_serves_only_clients_that_list_no_other_site()
    {
        await using var sites = await TwoSites.StartAsync();
        await sites.FollowAsync(sites.B);
        await using var running = await sites.ConnectAsync();

        await TwoSites.RunAsync(sites.B, "standby", "promote", sites.Location, "--trial", "--yes");
        await TwoSites.RunAsync(sites.B, "put", "k", "trial");
        Assert.Contains("trial", await TwoSites.RunAsync(sites.B, "standby", "status"), StringComparison.Ordinal);
        await AssertNewClientsUseAsync(sites, sites.A);
        await running.Dispatcher.Topology.RefreshAsync();
        Assert.Null(await running.GetAsync("k"));

        await sites.LoseAsync(sites.A);
        await using var late = KvClient.Create([sites.A.Endpoint, sites.B.Endpoint]);
        Assert.NotNull(await late.Dispatcher.Topology.RefreshAsync());
        await Assert.ThrowsAnyAsync<KvException>(() => late.Cluster.MapAsync());
    }

    [Fact]
    public async Task A_standby_serves_only_stale_reads_through_every_API()
    {
        await using var sites = await TwoSites.StartAsync();
        await using var primary = await sites.A.ConnectAsync();
        await DefineUsersAsync(primary);
        await sites.FollowAsync(sites.B);
        await using var client = await sites.B.ConnectAsync();
        await Patiently.UntilAsync(async () => await client.Indexes.ListAsync() is [{ State: KvIndexState.Ready }],
            "the index is built");
        var lease = await primary.Leases.GrantUnattendedAsync(TimeSpan.FromMinutes(5));

        await AssertRefusedAsync([.. CurrentReadsOf(client), () => client.Leases.TimeToLiveAsync(lease)]);
        Assert.NotNull(await client.GetAsync("user/1", TwoSites.Stale));
        Assert.Equal("1\n", await TwoSites.RunAsync(sites.B,
            "index", "query", "user/", "email", "--count", "--consistency", "stale"));

        using var http = new HttpClient { BaseAddress = new Uri(sites.B.Endpoint) };
        const string Keyspace = "/v1/keyspaces/default", Query = $"{Keyspace}/indexes/email/query?prefix=user/";
        foreach (var path in (string[])[$"{Keyspace}/keys/user/1?", $"{Keyspace}/count?prefix=user/&", $"{Query}&"])
        {
            Assert.False(await IsRefusedAsync($"{path}consistency=stale"));
            Assert.True(await IsRefusedAsync(path[..^1]));
        }
        Assert.False(await IsRefusedAsync("/v3/kv/range", """{"key":"YQ==","serializable":true}"""));
        Assert.True(await IsRefusedAsync("/v3/kv/range", """{"key":"YQ=="}"""));
        Assert.True(await IsRefusedAsync("/v3/lease/leases", "{}"));
        Assert.True(await IsRefusedAsync("/v3/lease/timetolive", """{"ID":1}"""));
        Assert.True(await IsRefusedAsync($"{Keyspace}/watch?prefix=user/"));
        Assert.True(await IsRefusedAsync("/health"));

        await sites.WithBothAsync("switchover", sites.B);
        foreach (var read in CurrentReadsOf(client)) await read();

        async Task<bool> IsRefusedAsync(string path, string? json = null)
        {
            using var request = new HttpRequestMessage(json is null ? HttpMethod.Get : HttpMethod.Post, path);
            if (json is not null) request.Content = new StringContent(json, null, "application/json");
            using var response = await http.SendAsync(request);
            var text = await response.Content.ReadAsStringAsync();
            Assert.True(response.IsSuccessStatusCode || text.Contains("is a standby", StringComparison.Ordinal), text);
            return !response.IsSuccessStatusCode;
        }
    }

    [Fact]
    public async Task A_replaced_primary_serves_only_stale_reads()
    {
        await using var cluster = await Testing.KvTestCluster.StartAsync();
        var (client, standby) = (cluster.Client, new Backup.KvStandby(cluster.Client));
        await DefineUsersAsync(client);
        var reads = CurrentReadsOf(client);
        await standby.CloseAsync();
        foreach (var read in reads) await read();

        var own = (await client.Cluster.MapAsync()).ClusterId;
        Assert.Equal((2, 2, 0), (await CloseAsync(own), await CloseAsync("site-b"), await CloseAsync("0b")));
        await AssertRefusedAsync(reads);
        Assert.NotNull(await client.GetAsync("user/1", new KvReadOptions { Consistency = KvConsistency.Stale }));
        using var http = new HttpClient { BaseAddress = new Uri(cluster.Endpoints[0]) };
        using var health = await http.GetAsync(new Uri("/health", UriKind.Relative));
        Assert.Equal(HttpStatusCode.ServiceUnavailable, health.StatusCode);

        await standby.ReopenAsync();
        foreach (var read in reads) await read();

        async Task<int> CloseAsync(string successor) => (await CliRun.OfAsync(
            ["standby", "close", "--successor", successor, "--timeout", "1m"], cluster.ConnectionString)).ExitCode;
    }

    private static async Task DefineUsersAsync(KvClient client)
    {
        await client.PutAsync("user/1", """{"email":"ada"}""");
        await client.Indexes.CreateAsync(new("user/", "email", new KvIndexField("/email")));
    }

    /// <summary>Every kind of read that promises to include the acknowledged writes, or to lag by a limit.</summary>
    private static Func<Task>[] CurrentReadsOf(KvClient client) =>
    [
        .. Enum.GetValues<KvConsistency>().Where(level => level != KvConsistency.Stale).Select(level =>
            (Func<Task>)(async () => await client.GetAsync("user/1", new KvReadOptions { Consistency = level }))),
        async () => await client.CountAsync(KvRange.All),
        async () => await (await client.SnapshotAsync()).GetAsync("user/1"),
        async () => await client.Transaction().Then(KvOperation.Get("user/1")).CommitAsync(),
        async () => await client.Transaction().AcrossRanges()
            .Then(KvOperation.Get("a/1"), KvOperation.Get("z/1")).CommitAsync(),
        () => client.Indexes.QueryAsync("user/", "email"),
        () => client.Indexes.CountAsync("user/", "email"),
        () => client.Elections.LeaderAsync("leader"),
        async () => await client.Leases.ListAsync().ToListAsync(),
    ];

    private static Task AssertRefusedAsync(Func<Task>[] reads) => Assert.AllAsync(reads, async read =>
        Assert.Equal(KvErrorReason.Standby, (await Assert.ThrowsAsync<KvPreconditionFailedException>(read)).Reason));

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
