using System.Net;
using KvStore.Backup;
using KvStore.Backup.Clusters;
using KvStore.Backup.Progress;
using KvStore.Backup.Standby;
using KvStore.Client;
using KvStore.Client.Indexes;
using KvStore.Client.Transactions;
using KvStore.Testing;

namespace KvStore.Cli.Tests;

/// <summary>A real standby node beside a real primary node, both operated through kvctl.</summary>
public sealed class StandbyTests : IAsyncLifetime, IDisposable
{
    private readonly string _backups = Directory.CreateTempSubdirectory("kvstore-standby-").FullName;
    private readonly CancellationTokenSource _stop = new();
    private KvTestCluster _primary = null!;
    private KvTestCluster _standby = null!;

    public async Task InitializeAsync()
    {
        _primary = await KvTestCluster.StartAsync();
        _standby = await KvTestCluster.StartAsync(
            new KvTestClusterOptions { ConfigureNode = node => node with { BootstrapAsStandby = true } });
    }

    public async Task DisposeAsync()
    {
        await _stop.CancelAsync();
        await _primary.DisposeAsync();
        await _standby.DisposeAsync();
        Directory.Delete(_backups, recursive: true);
    }

    public void Dispose() => _stop.Dispose();

    [Fact]
    public async Task A_standby_follows_keyspaces_refuses_writes_and_takes_over_an_application()
    {
        var (source, copy) = (_primary.Client, _standby.Client);
        await AssertRefusedAsync(() => copy.PutAsync("early", "1").AsTask());
        await source.Keyspaces.CreateAsync("orders");
        await source.Keyspace("orders").PutAsync("old", "1");
        await source.PutAsync("user/1", """{"email":"ada"}""");
        var email = new KvIndexField("/email") { IsFolded = true, IsRequired = true };
        await source.Indexes.CreateAsync(new("user/", "email", email) { IsUnique = true });
        await source.Indexes.CreateAsync(new("user/", "dropped", new KvIndexField("/email")));
        var backup = RunAsync(_primary, "backup", "run", _backups, "--every", "200ms");
        var follower = RunAsync(_standby, "standby", "run", _backups);
        await Patiently.UntilAsync(async () => (await copy.Cluster.MapAsync()).Role?.AppliedUntil is not null,
            "the full backup is loaded");
        Assert.All(await copy.Indexes.ListAsync(), index => Assert.Equal(KvIndexState.Ready, index.State));
        Assert.Equal(1, await copy.Indexes.CountAsync("user/", "email",
            new() { Equal = ["ada"], Consistency = KvConsistency.Stale }));

        await source.Indexes.DropAsync("user/", "dropped");
        await source.Keyspaces.DropAsync("orders");
        await source.Keyspaces.CreateAsync("orders", new() { QuotaBytes = 1000 });
        await source.Keyspace("orders").PutAsync("new", "2");
        await source.Cluster.SplitRangeAsync("m", new KvSplitOptions { Keyspace = "orders" });
        await source.Keyspace("orders").PutAsync("z", "3");
        await Patiently.UntilAsync(async () => (await copy.Cluster.MapAsync()).Keyspaces
            .Any(keyspace => keyspace is { Name: "orders", QuotaBytes: 1000 }), "the keyspace is replaced");
        Assert.Contains("\"differences\":0", (await BothAsync("verify", "-o", "json")).Replace(" ", ""),
            StringComparison.Ordinal);
        Assert.Equal([email], Assert.Single(await copy.Indexes.ListAsync()).Definition.Fields);
        await AssertRefusesEverythingAsync(copy);

        // The application uses a single address. It resolves to the primary now, and to the standby after the
        // switchover.
        var target = _primary.Endpoints[0];
        await using var application = await KvClient.ConnectAsync(["app.test:1"],
            new KvClientOptions { DialAddress = url => url.Contains("app.test") ? Volatile.Read(ref target) : url });
        var held = await application.Locks.AcquireAsync("leader");
        await using var watch = application.WatchAsync(KvRange.Prefix("user/"),
            new KvWatchOptions { Bookmarks = KvWatchBookmarks.Deliver }).GetAsyncEnumerator();
        Assert.True(await watch.MoveNextAsync());
        await application.PutAsync("user/2", """{"email":"bob"}""");

        await BothAsync("switchover");
        var duplicate = await Assert.ThrowsAsync<KvPreconditionFailedException>(
            () => copy.PutAsync("user/3", """{"email":"ADA"}""").AsTask());
        Assert.Equal(KvErrorReason.UniqueViolation, duplicate.Reason);
        await AssertRefusedAsync(() => source.Keyspaces.CreateAsync("late"));
        await AssertRefusedAsync(() => application.PutAsync("refused", "1").AsTask());
        Volatile.Write(ref target, _standby.Endpoints[0]);
        await Patiently.UntilAsync(
            async () => await Record.ExceptionAsync(() => application.PutAsync("a", "").AsTask()) is null,
            "the application follows");

        Assert.Equal((0, 1), ((await follower).ExitCode, (await backup).ExitCode));
        Assert.NotNull(await copy.GetAsync("a"));
        Assert.Equal(["new", "z"],
            await copy.Keyspace("orders").ScanAsync(KvRange.All).Select(entry => entry.KeyText).ToListAsync());
        await Assert.ThrowsAsync<KvCompactedException>(async () =>
        {
            while (await watch.MoveNextAsync()) continue;
        });
        await Patiently.FiredAsync(held.Lost);
        await Assert.ThrowsAsync<KvFencedException>(
            () => application.PutAsync("b", "", new() { Fence = held.Fence }).AsTask());
        Assert.Equal(2, await copy.Indexes.CountAsync("user/", "email"));
    }

    [Fact]
    public async Task A_promotion_to_a_time_has_no_later_keyspace()
    {
        using var store = new KvBackupStore(_backups);
        var standby = new KvStandby(_standby.Client);
        var follower = standby.RunAsync(store, new() { Delay = TimeSpan.FromHours(1) }, _stop.Token);
        await SaveUntilAsync(async () => (await _standby.Client.Cluster.MapAsync()).Role?.AppliedUntil is not null);
        var point = DateTimeOffset.FromUnixTimeSeconds(DateTimeOffset.UtcNow.ToUnixTimeSeconds() + 1);
        await Patiently.UntilAsync(() => DateTimeOffset.UtcNow >= point, "the next second has begun");
        await _primary.Client.Keyspaces.CreateAsync("later");
        await SaveUntilAsync(async () => (await store.ListRecoveryWindowsAsync())[0].Until >= point);

        await standby.PromoteAsync(store, new() { RecoveryPoint = point });
        await follower;

        Assert.DoesNotContain((await _standby.Client.Cluster.MapAsync()).Keyspaces, each => each.Name == "later");

        async Task SaveUntilAsync(Func<Task<bool>> isSaved)
        {
            using var stop = CancellationTokenSource.CreateLinkedTokenSource(_stop.Token);
            var saving = store.RunContinuousBackupAsync(_primary.Client,
                new() { Interval = TimeSpan.FromSeconds(0.5) }, stop.Token);
            await Patiently.UntilAsync(isSaved, "the backup has advanced");
            await stop.CancelAsync();
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => saving);
        }
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_migration_into_the_primary_reloads_only_its_keyspace()
    {
        var (source, copy) = (_primary.Client, _standby.Client);
        await source.PutAsync("kept", "1");
        var backup = RunAsync(_primary, "backup", "run", _backups, "--every", "200ms");
        using var store = new KvBackupStore(_backups);
        var notices = new Notices(static _ => { }, static _ => { });
        var site = new Site(new ConnectedCluster(copy), copy.Cluster.Standby,
            new ConnectedChanges(copy, TimeProvider.System, notices));
        var written = 0;
        await FollowUntilAsync(position => position is { IsConsistent: true });
        var kept = (await copy.GetAsync("kept", TwoSites.Stale))!.Value.ModRevision;

        var migrations = source.Cluster.Migrations;
        var migration = await migrations.BeginAsync("etcd", "old", baseRevision: 2);
        migration = await migrations.LoadAsync(migration, new(1, 0, [new("moved", "2", 2, 2, 1, default)], 2));
        await migrations.CompleteAsync(migration, new Dictionary<KvLeaseId, long>());
        await FollowUntilAsync(position => position?.Stage == StandbyStage.Clearing);

        using var http = new HttpClient { BaseAddress = new Uri(_standby.Endpoints[0]) };
        Assert.Equal(HttpStatusCode.OK, (await GetAsync("default/keys/kept")).StatusCode);
        Assert.Equal(HttpStatusCode.ServiceUnavailable, (await GetAsync("etcd/keys/moved")).StatusCode);
        foreach (var (path, json) in new[] { ("range", """{"key":"YQ==","serializable":true}"""),
            ("txn", """{"success":[{"request_range":{"key":"YQ==","serializable":true}}]}""") })
        {
            using var body = new StringContent(json, null, "application/json");
            using var etcd = await http.PostAsync(new Uri($"/v3/kv/{path}", UriKind.Relative), body);
            Assert.Contains("is loading", await etcd.Content.ReadAsStringAsync(), StringComparison.Ordinal);
        }
        await FollowUntilAsync(position => position is { IsConsistent: true });
        await BothAsync("switchover");

        Assert.Equal(1, (await backup).ExitCode);
        Assert.Equal(kept, (await copy.GetAsync("kept"))!.Value.ModRevision);
        Assert.Equal(written, await copy.ScanAsync(KvRange.Prefix("busy/")).CountAsync());
        Assert.NotNull(await copy.Keyspace("etcd").GetAsync("moved"));

        Task<HttpResponseMessage> GetAsync(string path) =>
            http.GetAsync(new Uri($"/v1/keyspaces/{path}?consistency=stale", UriKind.Relative));

        // Each step has a new follower, which looks for a gap at once.
        Task FollowUntilAsync(Func<StandbyPosition?, bool> isReached) => Patiently.UntilAsync(async () =>
        {
            await source.PutAsync($"busy/{++written}", "");
            await new StandbyFollower(site, store.ToFollowed(), new(), TimeProvider.System, notices).StepAsync(default);
            return isReached(StandbyPosition.Of(await site.Calls.GetRoleAsync()));
        }, "the follower reaches the position");
    }

    private async Task AssertRefusesEverythingAsync(KvClient copy)
    {
        await AssertRefusedAsync(() => copy.DeleteAsync("user/1").AsTask());
        await AssertRefusedAsync(() => copy.Keyspaces.DropAsync("orders"));
        await AssertRefusedAsync(() => copy.Cluster.SpreadPrefixAsync("user/"));
        await AssertRefusedAsync(() => copy.Cluster.PrepareRestoreAsync(1, [], new Dictionary<string, ulong>()));
        await Assert.ThrowsAsync<KvPreconditionFailedException>(
            () => copy.Cluster.Standby.WithFence(1).Keyspaces.CreateAsync("stale"));
        await AssertRefusedAsync(() => copy.Locks.AcquireAsync("leader"));
        await AssertRefusedAsync(() => copy.Indexes.BeginCreateAsync(new("user/", "other", new KvIndexField("/a"))));
        await AssertRefusedAsync(() => copy.Transaction().AcrossRanges()
            .Then(KvOperation.Put("a/1", ""), KvOperation.Put("z/1", "")).CommitAsync().AsTask());
        using var http = new HttpClient { BaseAddress = new Uri(_standby.Endpoints[0]) };
        using var body = new StringContent("""{"key":"YQ==","value":"YQ=="}""", null, "application/json");
        using var etcd = await http.PostAsync(new Uri("/v3/kv/put", UriKind.Relative), body);
        Assert.Contains("is a standby", await etcd.Content.ReadAsStringAsync(), StringComparison.Ordinal);
        using var put = await http.PutAsync(new Uri("/v1/keyspaces/default/keys/a", UriKind.Relative), body);
        Assert.Equal(HttpStatusCode.Conflict, put.StatusCode);
        Assert.Contains("\"STANDBY\"", await put.Content.ReadAsStringAsync(), StringComparison.Ordinal);
        Assert.Equal(2, (await RunAsync(_standby, "standby", "promote", _backups)).ExitCode);
    }

    private static async Task AssertRefusedAsync(Func<Task> write) =>
        Assert.Equal(KvErrorReason.Standby, (await Assert.ThrowsAsync<KvPreconditionFailedException>(write)).Reason);

    private async Task<string> BothAsync(string command, params string[] options)
    {
        var run =
            await RunAsync(_standby, ["standby", command, _backups, "--primary", _primary.Endpoints[0], .. options]);
        Assert.True(run.ExitCode == 0, run.Error);
        return run.Output;
    }

    private Task<CliRun> RunAsync(KvTestCluster cluster, params string[] args) =>
        Task.Run(() => CliRun.OfBytesAsync([.. args, "--timeout", "1m"], cluster.ConnectionString, [], null,
            _stop.Token));
}
