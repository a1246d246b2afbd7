using System.Text.Json;
using Grpc.Core;
using KvStore.Backup;
using KvStore.Client;
using KvStore.Client.Migration;
using KvStore.Etcd.V3;
using KvStore.Testing;
using static KvStore.Cli.Tests.Etcd.MigrationScene;

namespace KvStore.Cli.Tests.Etcd;

/// <summary><c>kvctl etcd migrate</c> from a real etcd.</summary>
public sealed class MigrateTests : IDisposable
{
    private readonly string _home = Directory.CreateTempSubdirectory("kvstore-migrate-").FullName;

    public void Dispose() => Directory.Delete(_home, recursive: true);

    [EtcdFact]
    [Trait("Category", "Long")]
    public async Task Keys_history_and_leases_arrive_although_a_node_is_killed_and_the_command_is_repeated()
    {
        await using var scene = await StartAsync(nodes: 3);
        var leases = new Lease.LeaseClient(scene.Etcd.Channel);
        foreach (var id in (long[])[7, -7, 8]) await leases.LeaseGrantAsync(new() { ID = id, TTL = 3_600 });
        // The DeleteRange call below removes 2,100 of these keys in one revision, which is more than one migration
        // batch holds. The loop counts down, so that key order differs from revision order.
        for (var i = 22; i > 0; i--)
        {
            var puts = Enumerable.Range(0, 100).Select(k => new PutRequest { Key = Bytes($"m/{i}/{k}") });
            await scene.Source.TxnAsync(new() { Success = { puts.Select(put => new RequestOp { RequestPut = put }) } });
        }
        await scene.PutAsync("large", new string('x', 1_400_000));
        await scene.PutAsync("a", "1", lease: 7);
        var compacted = await scene.PutAsync("a", "2", lease: -7);
        await scene.Source.CompactAsync(new() { Revision = compacted, Physical = true });
        await scene.PutAsync("b", lease: 7);
        AssertState("following", await scene.MigrateAsync("--once", "-o", "json"));

        var leader = await scene.Cluster.LeaderOfAsync("a", "etcd");
        await leader.KillAsync();
        var following = scene.MigrateAsync("-o", "json");
        await scene.Source.DeleteRangeAsync(new() { Key = Bytes("m/"), RangeEnd = Bytes("m/9") });
        var last = await scene.PutAsync("c");
        await Patiently.UntilAsync(async () => following.IsCompleted
            || (await scene.Cluster.Client.Cluster.Migrations.DescribeAsync("etcd")).Revision == (ulong)last,
            "the migration has followed");
        await leader.RestartAsync();
        Assert.Contains("verified 104 keys", Succeeded(await scene.CutOverAsync()).Error);
        AssertState("completed", await following);
        AssertState("completed", await scene.CutOverAsync("-o", "json"));

        await scene.AssertEqualAsync();
        await scene.AssertEqualAsync(compacted);
        Assert.Equal(await EventsAsync(scene.Etcd.Channel, compacted + 1, last),
            await EventsAsync(scene.Target, compacted + 1, last));
        var (keys, ourLeases) = (new KV.KVClient(scene.Target), new Lease.LeaseClient(scene.Target));
        var old = await Assert.ThrowsAsync<RpcException>(
            () => keys.RangeAsync(new() { Key = Bytes("a"), Revision = compacted - 1 }).ResponseAsync);
        Assert.Equal(StatusCode.OutOfRange, old.StatusCode);
        Assert.Equal([-7, 7, 8], (await ourLeases.LeaseLeasesAsync(new())).Leases.Select(each => each.ID).Order());
        Assert.Equal(3_600, (await ourLeases.LeaseTimeToLiveAsync(new() { ID = 7 })).GrantedTTL);
        Assert.Equal(last + 1, (await ourLeases.LeaseRevokeAsync(new() { ID = -7 })).Header.Revision);
        Assert.Empty((await keys.RangeAsync(new() { Key = Bytes("a") })).Kvs);
    }

    [EtcdFact]
    public async Task A_full_target_a_compacted_source_a_writer_and_a_difference_are_each_refused()
    {
        await using var scene = await StartAsync();
        var (keyspace, migrations) = (scene.Cluster.Client.Keyspace("etcd"), scene.Cluster.Client.Cluster.Migrations);
        await keyspace.PutAsync("own", "1");
        AssertFailed(1, "not empty: it has 1 keys", await scene.MigrateAsync("--once"));
        AssertFailed(1, "'default' is not an etcd keyspace", await scene.MigrateAsync("--keyspace", "default"));
        AssertFailed(3, "does not exist", await scene.MigrateAsync("--keyspace", "unknown"));
        await keyspace.DeleteAsync("own");

        await scene.PutAsync("a");
        Succeeded(await scene.MigrateAsync("--once"));
        await AssertClosedAsync(scene.Cluster);
        await scene.PutAsync("b");
        await scene.Source.CompactAsync(new() { Revision = await scene.PutAsync("c"), Physical = true });
        AssertFailed(1, "etcd has compacted revision 3", await scene.MigrateAsync("--once"));
        AssertState("none", await scene.RunAsync("--abandon", "-o", "json"));
        Assert.Null(await keyspace.GetAsync("a"));
        var range = (await scene.Cluster.Client.Cluster.MapAsync()).Ranges.Single(each => each.Keyspace == "etcd");
        await Assert.ThrowsAsync<KvCompactedException>(
            async () => await scene.Cluster.Client.Cluster.ReadRangeAsync(range, revision: 2).FirstAsync());

        await migrations.BeginAsync("etcd", "other", baseRevision: 1);
        AssertFailed(1, "is being migrated from the etcd cluster other", await scene.MigrateAsync("--once"));
        Succeeded(await scene.RunAsync("--abandon"));

        Succeeded(await scene.MigrateAsync("--verify"));
        var status = await migrations.DescribeAsync("etcd");
        var revision = (ulong)await scene.PutAsync("d", "right");
        KvEntry wrong = new("d", "wrong", revision, revision, 1, KvLeaseId.None);
        await migrations.LoadAsync(status, new KvMigrationBatch(status.Revision, 0, [wrong], revision));
        AssertFailed(4, "has a different value", await scene.CutOverAsync());
        Succeeded(await scene.RunAsync("--abandon"));

        var cutOver = scene.MigrateAsync("--cut-over", "--skip-history", "--quiet-for", "1h");
        await Patiently.UntilAsync(async () => await scene.PutAsync("busy") > 0 && cutOver.IsCompleted, "it refuses");
        AssertFailed(1, "still being written to: the key busy", await cutOver);
        AssertState("following", await scene.RunAsync("--status", "-o", "json"));
        Succeeded(await scene.CutOverAsync("--skip-verify"));
        await scene.AssertEqualAsync();
        AssertFailed(1, "already been completed", await scene.RunAsync("--abandon"));
    }

    [EtcdFact]
    public async Task A_full_etcd_is_copied_and_a_deletion_at_its_compaction_revision_is_not_lost()
    {
        await using var scene = await StartAsync(nodes: 1, "--quota-backend-bytes", "262144");
        await scene.PutAsync("a");
        Succeeded(await scene.MigrateAsync("--once"));
        var deletion = await scene.Source.TxnAsync(new()
        {
            Success =
            {
                new RequestOp { RequestDeleteRange = new() { Key = Bytes("a") } },
                new RequestOp { RequestPut = new() { Key = Bytes("b") } },
            },
        });
        await scene.Source.CompactAsync(new() { Revision = deletion.Header.Revision, Physical = true });
        AssertFailed(1, "etcd has compacted revision 3", await scene.MigrateAsync("--once"));
        Succeeded(await scene.RunAsync("--abandon"));

        await Assert.ThrowsAsync<RpcException>(async () =>
        {
            while (true) await scene.PutAsync("b", new string('x', 200));
        });
        Succeeded(await scene.CutOverAsync("--skip-history"));
        await scene.AssertEqualAsync();
    }

    [Fact]
    public void A_revision_that_a_watch_skips_is_noticed()
    {
        var newest = 4L;
        Assert.True(Cli.Etcd.SourceHistory.TryAdvance(ref newest, EventsAt(5, 5, 6)));
        Assert.False(Cli.Etcd.SourceHistory.TryAdvance(ref newest, EventsAt(6, 7, 9)));
        Assert.Equal(7, newest);

        static WatchResponse EventsAt(params long[] revisions) =>
            new() { Events = { revisions.Select(revision => new Event { Kv = new() { ModRevision = revision } }) } };
    }

    [EtcdFact]
    [Trait("Category", "Long")]
    public async Task A_long_history_is_copied_only_on_request()
    {
        await using var scene = await StartAsync();
        await Parallel.ForAsync(0, 20_001, new ParallelOptions { MaxDegreeOfParallelism = 256 },
            async (_, _) => await scene.PutAsync("a"));
        AssertFailed(1, "has 20001 revisions of history", await scene.MigrateAsync("--once"));
        AssertState("none", await scene.RunAsync("--status", "-o", "json"));
        Succeeded(await scene.CutOverAsync("--full-history"));
        await scene.AssertEqualAsync(revision: 2);
    }

    [EtcdFact]
    public async Task The_expiry_of_a_lease_in_etcd_is_not_taken_for_a_client_write()
    {
        await using var etcd = await EtcdProcess.StartAsync();
        var (keys, leases) = (new KV.KVClient(etcd.Channel), new Lease.LeaseClient(etcd.Channel));
        await leases.LeaseGrantAsync(new() { ID = 1, TTL = 3_600 });
        await keys.PutAsync(new() { Key = Bytes("leased"), Lease = 1 });
        await keys.PutAsync(new() { Key = Bytes("plain") });
        await leases.LeaseRevokeAsync(new() { ID = 1 });
        using var source = new Cli.Etcd.EtcdSource([new Uri(etcd.Endpoint)], new(), user: null, Patiently.Limit);
        var history = new Cli.Etcd.SourceHistory(source);
        Assert.Null(await history.FindClientWriteAsync(after: 3, through: 4, default));
        await keys.DeleteRangeAsync(new() { Key = Bytes("plain") });
        Assert.Equal(5, (await history.FindClientWriteAsync(after: 3, through: 5, default))?.ModRevision);
    }

    [EtcdFact]
    public async Task The_source_may_require_a_client_certificate_and_a_password()
    {
        using TestAuthority authority = new(), other = new();
        var (server, client) = (authority.MakeNode(1), authority.MakeClient());
        await using var scene = await StartAsync(nodes: 1, "--cert-file", server, "--key-file",
            TestAuthority.KeyOf(server), "--trusted-ca-file", authority.File, "--bcrypt-cost", "4");
        await scene.PutAsync("a");
        var auth = new Auth.AuthClient(scene.Etcd.Channel);
        await auth.UserAddAsync(new() { Name = "root", Password = "secret", Options = new() });
        await auth.UserGrantRoleAsync(new() { User = "root", Role = "root" });
        await auth.AuthEnableAsync(new());
        // The first endpoint does not speak TLS, so the command has to fail over.
        var endpoints = $"{new Uri(scene.Etcd.Endpoint).Authority},{scene.Etcd.TlsEndpoint}";
        string[] tls =
        [
            "--cut-over", "--quiet-for", "1ms", "--from", endpoints,
            "--from-cert", client, "--from-key", TestAuthority.KeyOf(client), "--from-ca",
        ];
        string[] user = [authority.File, "--from-user", "root", "--from-password-file"];
        AssertFailed(8, "--from-user", await scene.RunAsync([.. tls, authority.File]));
        AssertFailed(8, "authentication failed", await scene.RunAsync([.. tls, .. user, authority.Write("w", "no")]));
        AssertFailed(5, "is unavailable", await scene.RunAsync([.. tls, other.File]));
        string[] signedIn = [.. tls, .. user, authority.Write("p", "secret")];
        AssertFailed(1, "etcd has users", await scene.RunAsync(signedIn));
        Succeeded(await scene.RunAsync([.. signedIn, "--unprotected"]));
        Assert.NotNull(await scene.Cluster.Client.Keyspace("etcd").GetAsync("a"));
    }

    [EtcdFact]
    public async Task No_key_is_copied_until_the_keyspace_is_as_protected_as_etcd()
    {
        using var authority = new TestAuthority();
        var (server, root) = (authority.MakeNode(1), authority.MakeClient("root"));
        var options = new Testing.KvTestClusterOptions
        {
            Nodes = 1, ConfigureNode = node => node with { EtcdPasswordsWithoutTls = true, EtcdBcryptCost = 4 },
        };
        await using var scene = await StartAsync(options, "--cert-file", server, "--key-file",
            TestAuthority.KeyOf(server), "--trusted-ca-file", authority.File, "--client-cert-auth",
            "--bcrypt-cost", "4");
        await scene.PutAsync("a");
        string[] migrate =
        [
            "--cut-over", "--quiet-for", "1ms", "--from", scene.Etcd.TlsEndpoint,
            "--from-cert", root, "--from-key", TestAuthority.KeyOf(root), "--from-ca", authority.File,
        ];

        AssertFailed(1, "etcd takes client certificates", await scene.RunAsync(migrate));
        await EnableUsersAsync(new Auth.AuthClient(scene.Etcd.Channel));
        AssertFailed(1, "etcd has users", await scene.RunAsync(migrate));
        Assert.True(await scene.Cluster.Client.Cluster.Migrations.DescribeAsync("etcd") is { Id: 0, Keys: 0 });

        // Without TLS, every client could still back up the copy.
        await EnableUsersAsync(new Auth.AuthClient(scene.Target));
        AssertFailed(1, "Tls = required", await scene.RunAsync(migrate));
        Succeeded(await scene.RunAsync([.. migrate, "--unprotected"]));

        static async Task EnableUsersAsync(Auth.AuthClient auth)
        {
            await auth.UserAddAsync(new() { Name = "root", Password = "secret", Options = new() });
            await auth.UserGrantRoleAsync(new() { User = "root", Role = "root" });
            await auth.AuthEnableAsync(new());
        }
    }

    [EtcdFact]
    [Trait("Category", "Long")]
    public async Task A_continuous_backup_survives_a_migration_and_restores_its_keys_with_their_leases()
    {
        await using var scene = await StartAsync();
        await new Lease.LeaseClient(scene.Etcd.Channel).LeaseGrantAsync(new() { ID = 7, TTL = 3_600 });
        for (var i = 0; i < 5; i++) await scene.PutAsync("a", $"{i}", lease: 7);
        using var store = new KvBackupStore(_home);
        using var stop = new CancellationTokenSource();
        var restorable = System.Threading.Channels.Channel.CreateUnbounded<DateTimeOffset>();
        var options = new KvContinuousBackupOptions
        {
            Interval = TimeSpan.FromMilliseconds(100), OnRestorable = from => restorable.Writer.TryWrite(from),
        };
        var backup = store.RunContinuousBackupAsync(scene.Cluster.Client, options, stop.Token);
        await RestorableAsync();
        Succeeded(await scene.MigrateAsync("--once", "--skip-history"));
        Succeeded(await scene.RunAsync("--abandon"));
        await RestorableAsync();
        Succeeded(await scene.CutOverAsync());
        await RestorableAsync();
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => backup);

        await using var restored = await KvTestCluster.StartAsync();
        await store.RestoreAsync(restored.Client);
        var entry = Assert.NotNull(await restored.Client.Keyspace("etcd").GetAsync("a"));
        Assert.Equal(("4", 5UL, true), (entry.ValueText, entry.Version, entry.Lease != KvLeaseId.None));

        async Task RestorableAsync() =>
            await await Task.WhenAny(backup, restorable.Reader.ReadAsync().AsTask()).WaitAsync(Patiently.Limit);
    }

    [Theory]
    [InlineData("specify the client URLs")]
    [InlineData("cannot be combined", "--status", "--abandon")]
    [InlineData("cannot be combined", "--skip-history", "--full-history")]
    [InlineData("require --cut-over", "--skip-verify")]
    [InlineData("not a valid endpoint", "--from", "ftp://127.0.0.1:1")]
    [InlineData("use --from-user", "--from", "http://root:secret@127.0.0.1:1")]
    [InlineData("does not use TLS", "--from", "http://127.0.0.1:1", "--from-ca", "ca.crt")]
    [InlineData("cannot be read", "--from", "127.0.0.1:1", "--from-ca", "missing.crt")]
    [InlineData("needs a password", "--from", "127.0.0.1:1", "--from-user", "root")]
    public async Task Wrong_options_are_refused_before_any_connection(string message, params string[] options) =>
        AssertFailed(2, message, await CliRun.OfAsync(["etcd", "migrate", .. options], "127.0.0.1:1"));

    /// <summary>
    /// Asserts that the keyspace refuses etcd calls. The test uses plain gRPC calls, which do not retry, so it does not
    /// have to wait for a timeout.
    /// </summary>
    private static async Task AssertClosedAsync(KvTestCluster cluster)
    {
        using var channel = EtcdProcess.Connect(cluster.Endpoints[0]);
        var keys = new KV.KVClient(channel);
        Func<Task>[] calls =
        [
            () => keys.PutAsync(new() { Key = Bytes("a") }).ResponseAsync,
            () => keys.RangeAsync(new() { Key = Bytes("a") }).ResponseAsync,
            () => keys.RangeAsync(new() { Key = Unbounded, RangeEnd = Unbounded }).ResponseAsync,
            () => new Lease.LeaseClient(channel).LeaseGrantAsync(new() { TTL = 60 }).ResponseAsync,
            () => EventsAsync(channel, from: 1, through: 2),
        ];
        foreach (var call in calls)
        {
            var refusal = await Assert.ThrowsAsync<RpcException>(call);
            Assert.Equal(StatusCode.Unavailable, refusal.StatusCode);
            Assert.Contains("migrated from etcd", refusal.Status.Detail);
        }
    }

    private static CliRun Succeeded(CliRun run)
    {
        Assert.True(run.ExitCode == 0, run.Error);
        return run;
    }

    private static void AssertState(string state, CliRun run) =>
        Assert.Equal(state, JsonElement.Parse(Succeeded(run).Output).GetProperty("state").GetString());

    private static void AssertFailed(int exitCode, string message, CliRun run) =>
        Assert.True(run.ExitCode == exitCode && run.Error.Contains(message, StringComparison.Ordinal),
            $"exit code {run.ExitCode}: {run.Error}");
}
