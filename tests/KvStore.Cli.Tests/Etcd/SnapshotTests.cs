using System.Diagnostics;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Cli.Etcd;
using KvStore.Client;
using KvStore.Client.Migration;
using KvStore.Etcd.Snapshots;
using KvStore.Etcd.V3;
using KvStore.Testing;
using static KvStore.Cli.Tests.Etcd.MigrationScene;

namespace KvStore.Cli.Tests.Etcd;

/// <summary>
/// Tests <c>kvctl etcd restore</c> with snapshots from a real etcd, and <c>etcdctl snapshot save</c> by restoring
/// KvStore's snapshots into a real etcd.
/// </summary>
public sealed class SnapshotTests : IDisposable
{
    private readonly string _home = Directory.CreateTempSubdirectory("kvstore-snapshot-").FullName;

    public void Dispose() => Directory.Delete(_home, recursive: true);

    [EtcdFact]
    public async Task Keys_history_and_leases_go_from_etcd_to_KvStore_and_back()
    {
        await using var scene = await StartAsync(nodes: 1, "--data-dir", In("first"));
        await WriteAsync(scene.Etcd.Channel, lease: 10);
        var oldest = await scene.PutAsync("compacted");
        await scene.Source.CompactAsync(new() { Revision = oldest });
        await WriteAsync(scene.Etcd.Channel, lease: 20);
        await EtcdctlAsync("--endpoints", scene.Etcd.Endpoint, "snapshot", "save", In("etcd.db"));

        await RestoreAsync(scene.Cluster, In("etcd.db"), exitCode: 0);
        await AssertSameAsync(scene.Etcd.Channel, scene.Target, oldest);
        Assert.Contains("cannot be read", await RestoreAsync(scene.Cluster, In("first/member/snap/db"), exitCode: 2));

        await WriteAsync(scene.Etcd.Channel, lease: 30);
        await WriteAsync(scene.Target, lease: 30);
        await EtcdctlAsync("--endpoints", scene.Cluster.Endpoints[0], "snapshot", "save", In("kvstore.db"));
        await using (var second = await StartEtcdAsync(In("kvstore.db"), scene.Etcd.Endpoint))
        {
            await AssertSameAsync(scene.Target, second.Channel, oldest);
            // A compaction makes bbolt rebalance the pages that KvStore wrote.
            foreach (var channel in (GrpcChannel[])[scene.Etcd.Channel, second.Channel])
            {
                oldest = await WriteAsync(channel, lease: 40) - 5;
                await new KV.KVClient(channel).CompactAsync(new() { Revision = oldest, Physical = true });
            }
            await AssertSameAsync(scene.Etcd.Channel, second.Channel, oldest);
        }

        await using var last = await KvTestCluster.StartAsync(1);
        using var target = EtcdProcess.Connect(last.Endpoints[0]);
        Assert.Contains("has no checksum", await RestoreAsync(last, In("second/member/snap/db"), exitCode: 0));
        await AssertSameAsync(scene.Etcd.Channel, target, oldest);
    }

    [EtcdFact]
    [Trait("Category", "Long")]
    public async Task The_largest_records_are_migrated_saved_for_etcd_and_restored_from_etcd()
    {
        var options = LargeRecordTests.Options();
        await using var scene = await StartAsync(options, "--max-request-bytes", $"{LargeRecordTests.RequestBytesMax}");
        await scene.Source.PutAsync(new() { Key = Bytes("large"), Value = LargeRecordTests.Value });
        await scene.Source.PutAsync(new() { Key = LargeRecordTests.LongKey, Value = Bytes("v") });
        var migration = await scene.CutOverAsync();
        Assert.True(migration.ExitCode == 0, migration.Error);

        await EtcdctlAsync("--endpoints", scene.Cluster.Endpoints[0], "snapshot", "save", In("kvstore.db"));
        await using (var second = await StartEtcdAsync(In("kvstore.db"), scene.Etcd.Endpoint))
            await EtcdctlAsync("--endpoints", second.Endpoint, "snapshot", "save", In("etcd.db"));
        await using var last = await KvTestCluster.StartAsync(options with { Nodes = 3 });
        await RestoreAsync(last, In("etcd.db"), exitCode: 0);
        var restored = await last.Client.Keyspace("etcd").ScanAsync(KvRange.All).ToListAsync();
        LargeRecordTests.AssertBoth(restored.Select(entry =>
            new KeyValue { Key = ByteString.CopyFrom(entry.Key.Span), Value = ByteString.CopyFrom(entry.Value.Span) }));
    }

    [EtcdFact]
    [Trait("Category", "Long")]
    public async Task Users_and_roles_go_from_etcd_to_KvStore_and_back()
    {
        await using var scene = await StartAsync(nodes: 1, "--bcrypt-cost", "4");
        var auth = new Auth.AuthClient(scene.Etcd.Channel);
        await scene.PutAsync("k");
        await auth.UserAddAsync(new() { Name = "certified", Options = new() { NoPassword = true } });
        foreach (var name in (string[])["root", "reader"])
        {
            await auth.RoleAddAsync(new() { Name = name });
            await auth.UserAddAsync(new() { Name = name, Password = name, Options = new() });
            await auth.UserGrantRoleAsync(new() { User = name, Role = name });
        }
        await auth.RoleGrantPermissionAsync(
            new() { Name = "reader", Perm = new() { Key = Unbounded, RangeEnd = Unbounded } });
        await auth.AuthEnableAsync(new());
        await EtcdctlAsync("--endpoints", scene.Etcd.Endpoint, "--user", "root:root", "snapshot", "save", In("a.db"));

        Assert.Contains("stays closed", await RestoreAsync(scene.Cluster, In("a.db"), exitCode: 1));
        Assert.Equal(0, (await scene.Cluster.Client.Cluster.Migrations.DescribeAsync("etcd")).Keys);
        Assert.Contains("3 users and 2 roles were not loaded",
            await RestoreAsync(scene.Cluster, In("a.db"), exitCode: 0, "--skip-users"));

        await using var guarded = await KvTestCluster.StartAsync(
            new KvTestClusterOptions { ConfigureNode = node => node with { EtcdPasswordsWithoutTls = true } });
        using var target = EtcdProcess.Connect(guarded.Endpoints[0]);
        await RestoreAsync(guarded, In("a.db"), exitCode: 0);
        var expected = await ObserveUsersAsync(scene.Etcd.Channel);
        Assert.Equal(expected, await ObserveUsersAsync(target));

        var reader = await SignInAsync(target, "reader");
        using var denied = new Maintenance.MaintenanceClient(target).Snapshot(new(), reader);
        Assert.Equal(StatusCode.PermissionDenied,
            (await Assert.ThrowsAsync<RpcException>(() => denied.ResponseStream.MoveNext())).StatusCode);
        await EtcdctlAsync("--endpoints", guarded.Endpoints[0], "--user", "root:root", "snapshot", "save", In("b.db"));
        await using var second = await StartEtcdAsync(In("b.db"), scene.Etcd.Endpoint);
        Assert.Equal(expected, await ObserveUsersAsync(second.Channel));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_refused_file_leaves_the_keyspace_empty_and_an_interrupted_restore_resumes()
    {
        await using var cluster = await KvTestCluster.StartAsync(1);
        var (migrations, content) = (cluster.Client.Cluster.Migrations, SnapshotFileTests.Content(records: 4_500));
        var good = await SnapshotFileTests.BytesOfAsync(content);
        (byte[] Bytes, string Message)[] refused =
        [
            ([], "is not an etcd snapshot"), (good[..^5_000], "is truncated"), (good[..^1], "is truncated"),
            ([.. good[..^1], (byte)~good[^1]], "checksum does not match"),
            (await SnapshotFileTests.BytesOfAsync(content with { Leases = [] }), "has been abandoned"),
        ];
        foreach (var (bytes, message) in refused)
        {
            await File.WriteAllBytesAsync(In("bad.db"), bytes);
            Assert.Contains(message, await RestoreAsync(cluster, In("bad.db"), exitCode: 1));
            Assert.True(await migrations.DescribeAsync("etcd") is { Id: 0, Keys: 0 });
        }

        // Simulate a restore that was killed after its first batch, which ends in the middle of a revision.
        var source = SnapshotRestore.SourceOf(new SnapshotFile(new MemoryStream(good)));
        var killed = new KvMigrationLoader(migrations, await migrations.BeginAsync("etcd", source, 1));
        foreach (var record in content.Records.Take(2_100)) await killed.AddAsync(record.ToEntry(), default);
        Assert.Contains("from another source", await RestoreAsync(cluster, In("bad.db"), exitCode: 1));
        await File.WriteAllBytesAsync(In("good.db"), good);
        await RestoreAsync(cluster, In("good.db"), exitCode: 0);
        Assert.Contains("already been restored", await RestoreAsync(cluster, In("good.db"), exitCode: 0));
        Assert.Contains("is not empty", await RestoreAsync(cluster, In("bad.db"), exitCode: 1));

        using var channel = EtcdProcess.Connect(cluster.Endpoints[0]);
        using var saved = new Maintenance.MaintenanceClient(channel).Snapshot(new());
        Assert.Equal(good, (await saved.ResponseStream.ReadAllAsync().ToListAsync()).SelectMany(part => part.Blob));
    }

    [Theory]
    [InlineData("3.6.0")]
    [InlineData("3.7.0")]
    public async Task The_file_of_an_etcd_with_a_bumped_revision_is_loaded(string version)
    {
        await using var cluster = await KvTestCluster.StartAsync(1);
        await File.WriteAllBytesAsync(In("a.db"), SnapshotFileTests.BumpedFile(version, 1_000, compaction: 1_000));

        await RestoreAsync(cluster, In("a.db"), exitCode: 0);

        await AssertCompactedAtAsync(cluster, 1_000);
    }

    [Fact]
    public async Task After_a_restore_with_a_bump_older_watches_are_told_that_they_have_missed_writes()
    {
        await using var cluster = await KvTestCluster.StartAsync(1);
        await File.WriteAllBytesAsync(In("a.db"), await SnapshotFileTests.BytesOfAsync(SnapshotFileTests.Content(1)));
        string[] options = ["--bump-revision", "1000000000", "--mark-compacted"];
        Assert.Contains("together", await RestoreAsync(cluster, In("a.db"), exitCode: 2, options[..2]));
        Assert.Contains("together", await RestoreAsync(cluster, In("a.db"), exitCode: 2, options[2..]));

        await RestoreAsync(cluster, In("a.db"), exitCode: 0, options);

        Assert.Contains("already been restored", await RestoreAsync(cluster, In("a.db"), exitCode: 0, options));
        Assert.Contains("is not empty", await RestoreAsync(cluster, In("a.db"), exitCode: 1));
        await AssertCompactedAtAsync(cluster, 1_000_000_002);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_watch_starts_at_the_compaction_revision_unless_that_has_deleted_a_key()
    {
        await using var cluster = await KvTestCluster.StartAsync(1);
        var content = SnapshotFileTests.Content(records: 9) with { Compaction = 3 };
        var deleting = content with
        {
            Records = content.Records.Select((put, i) => i == 4 ? new() { Key = put.Key, ModRevision = 3 } : put),
        };
        await File.WriteAllBytesAsync(In("a.db"), await SnapshotFileTests.BytesOfAsync(content));
        await File.WriteAllBytesAsync(In("b.db"), await SnapshotFileTests.BytesOfAsync(deleting));
        await cluster.Client.Keyspaces.CreateAsync("second", new() { IsEtcd = true });

        await RestoreAsync(cluster, In("a.db"), exitCode: 0);
        await RestoreAsync(cluster, In("b.db"), exitCode: 0, "--keyspace", "second");

        using var channel = EtcdProcess.Connect(cluster.Endpoints[0]);
        Assert.Equal([3, 3, 3, 4, 4, 4], (await EventsAsync(channel, 3, 4)).Select(each => each.Kv.ModRevision));
        await Assert.ThrowsAsync<KvCompactedException>(
            async () => await cluster.Client.Keyspace("etcd").GetAsync("k0", new() { Revision = 2 }));
        await Assert.ThrowsAsync<KvCompactedException>(async () => await cluster.Client.Keyspace("second")
            .WatchAsync(KvRange.All, new() { FromRevision = 3 }).FirstAsync());
    }

    /// <summary>
    /// Asserts that the etcd keyspace is at the given revision and is compacted up to it. The keyspace must hold a
    /// single key, which was written at revision 2.
    /// </summary>
    private static async Task AssertCompactedAtAsync(KvTestCluster cluster, long revision)
    {
        using var channel = EtcdProcess.Connect(cluster.Endpoints[0]);
        var keys = new KV.KVClient(channel);
        var all = await keys.RangeAsync(new() { Key = Unbounded, RangeEnd = Unbounded });
        Assert.Equal((revision, 2), (all.Header.Revision, Assert.Single(all.Kvs).ModRevision));
        using var watch = new Watch.WatchClient(channel).Watch(deadline: DateTime.UtcNow + Patiently.Limit);
        await watch.RequestStream.WriteAsync(
            new() { CreateRequest = new() { Key = Bytes("k0"), StartRevision = revision - 1 } });
        Assert.Equal(revision,
            (await watch.ResponseStream.ReadAllAsync().FirstAsync(each => each.Canceled)).CompactRevision);
        await keys.PutAsync(new() { Key = Bytes("k0") });
        Assert.Equal(2, Assert.Single(await EventsAsync(channel, revision + 1, revision + 1)).PrevKv.ModRevision);
    }

    /// <summary>
    /// Writes enough data to give etcd's bbolt file a B+ tree of three levels with overflow pages. Returns the last
    /// revision.
    /// </summary>
    private static async Task<long> WriteAsync(GrpcChannel channel, long lease)
    {
        var (keys, leases) = (new KV.KVClient(channel), new Lease.LeaseClient(channel));
        for (var id = lease; id < lease + 3; id++) await leases.LeaseGrantAsync(new() { ID = id, TTL = 3_600 + id });
        for (var i = 4; i > 0; i--)
        {
            var puts = Enumerable.Range(0, 40).Select(k => new PutRequest
            {
                Key = Bytes($"m/{i}/{k}"), Value = Bytes(new string('v', 100 * k)), Lease = k < 2 ? lease + k : 0,
            });
            await keys.TxnAsync(new() { Success = { puts.Select(put => new RequestOp { RequestPut = put }) } });
        }
        await keys.PutAsync(new() { Key = Bytes("large"), Value = Bytes(new string('x', 300_000)) });
        await keys.DeleteRangeAsync(new() { Key = Bytes("m/2"), RangeEnd = Bytes("m/3") });
        return (await leases.LeaseRevokeAsync(new() { ID = lease })).Header.Revision;
    }

    private static async Task AssertSameAsync(GrpcChannel expected, GrpcChannel actual, long oldest) =>
        Assert.Equal(await ObserveAsync(expected, oldest), await ObserveAsync(actual, oldest));

    /// <summary>Returns the keys of every readable revision, all events, and the leases with their keys.</summary>
    private static async Task<List<object>> ObserveAsync(GrpcChannel channel, long oldest)
    {
        var (keys, leases) = (new KV.KVClient(channel), new Lease.LeaseClient(channel));
        var newest = (await ReadAsync(0)).Header.Revision;
        List<object> seen = [newest, .. await EventsAsync(channel, oldest + 1, newest)];
        for (var revision = oldest; revision <= newest; revision++) seen.AddRange((await ReadAsync(revision)).Kvs);
        var compacted = await Assert.ThrowsAsync<RpcException>(() => ReadAsync(oldest - 1));
        Assert.Equal(StatusCode.OutOfRange, compacted.StatusCode);
        foreach (var id in (await leases.LeaseLeasesAsync(new())).Leases.Select(each => each.ID).Order())
        {
            var lease = await leases.LeaseTimeToLiveAsync(new() { ID = id, Keys = true });
            seen.Add((id, lease.GrantedTTL, string.Join(' ', lease.Keys.Select(key => key.ToStringUtf8()).Order())));
        }
        return seen;

        Task<RangeResponse> ReadAsync(long revision) =>
            keys.RangeAsync(new() { Key = Unbounded, RangeEnd = Unbounded, Revision = revision }).ResponseAsync;
    }

    /// <summary>Returns the users and roles, and what a reader and an anonymous caller can do.</summary>
    private static async Task<List<object>> ObserveUsersAsync(GrpcChannel channel)
    {
        var (auth, keys) = (new Auth.AuthClient(channel), new KV.KVClient(channel));
        var (root, reader) = (await SignInAsync(channel, "root"), await SignInAsync(channel, "reader"));
        List<object> seen = [.. (await keys.RangeAsync(new() { Key = Bytes("k") }, reader)).Kvs];
        foreach (var caller in (Metadata[])[reader, []])
            seen.Add((await Assert.ThrowsAsync<RpcException>(
                () => keys.PutAsync(new() { Key = Bytes("k") }, caller).ResponseAsync)).Status.Detail);
        foreach (var name in (await auth.UserListAsync(new(), root)).Users)
            seen.AddRange([name, .. (await auth.UserGetAsync(new() { Name = name }, root)).Roles]);
        seen.AddRange((await auth.RoleListAsync(new(), root)).Roles);
        return [.. seen, .. (await auth.RoleGetAsync(new() { Role = "reader" }, root)).Perm];
    }

    private static async Task<Metadata> SignInAsync(GrpcChannel channel, string name)
    {
        var signedIn = await new Auth.AuthClient(channel).AuthenticateAsync(new() { Name = name, Password = name });
        return new Metadata { { "token", signedIn.Token } };
    }

    /// <summary>Restores a snapshot file into a single-member etcd, and starts it.</summary>
    /// <param name="snapshot">The path of the snapshot file.</param>
    /// <param name="peer">The member's peer URL. It belongs to this test, and the member never contacts it.</param>
    private async Task<EtcdProcess> StartEtcdAsync(string snapshot, string peer)
    {
        await EtcdctlAsync("snapshot", "status", snapshot);
        await EtcdctlAsync("snapshot", "restore", snapshot, "--data-dir", In("second"), "--initial-cluster",
            $"default={peer}", "--initial-advertise-peer-urls", peer);
        return await EtcdProcess.StartAsync("--data-dir", In("second"));
    }

    /// <summary>Returns the command's standard error.</summary>
    private static async Task<string> RestoreAsync(KvTestCluster cluster, string path, int exitCode,
        params string[] options)
    {
        var run =
            await CliRun.OfAsync(["etcd", "restore", path, "--timeout", "60s", .. options], cluster.ConnectionString);
        Assert.True(run.ExitCode == exitCode, $"exit code {run.ExitCode}: {run.Error}");
        return run.Error;
    }

    /// <summary>
    /// Runs etcdctl. Commands that work on snapshot files run with etcdutl if it exists, because etcd 3.5 moved them
    /// there.
    /// </summary>
    private static async Task EtcdctlAsync(params string[] arguments)
    {
        var folder = Path.GetDirectoryName(EtcdProcess.Program)!;
        var start = arguments[0] == "snapshot" && File.Exists(Path.Combine(folder, "etcdutl"))
            ? new ProcessStartInfo(Path.Combine(folder, "etcdutl"), arguments)
            : new ProcessStartInfo(Path.Combine(folder, "etcdctl"),
                ["--dial-timeout", "60s", "--command-timeout", "60s", .. arguments]);
        start.RedirectStandardError = start.RedirectStandardOutput = true;
        start.Environment.Clear();
        using var process = Process.Start(start)!;
        var error = await process.StandardError.ReadToEndAsync().WaitAsync(Patiently.Limit);
        await process.WaitForExitAsync();
        Assert.True(process.ExitCode == 0, error);
    }

    private string In(string name) => Path.Combine(_home, name);
}
