using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Backup;
using KvStore.Client;
using KvStore.Etcd.V3;

namespace KvStore.Cli.Tests;

public sealed class EtcdKeyspaceBackupTests(SingleNode source) : IClassFixture<SingleNode>, IAsyncLifetime
{
    private readonly string _backups = Directory.CreateTempSubdirectory("kvstore-etcd-backups-").FullName;
    private readonly SingleNode _target = new();

    public Task InitializeAsync()
    {
        _target.Options = _target.Options with { Token = "restored", EtcdPasswordsWithoutTls = true };
        return _target.InitializeAsync();
    }

    public Task DisposeAsync()
    {
        Directory.Delete(_backups, recursive: true);
        return _target.DisposeAsync();
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_restore_recreates_etcd_keyspaces_and_keeps_apart_their_leases_of_one_id()
    {
        (string Name, int Hours)[] keyspaces = [("etcd", 2), ("blue", 4)];
        await RunAsync(source, "keyspace", "create", "blue", "--etcd");
        await using var before = await source.ConnectAsync();
        using var channel = GrpcChannel.ForAddress(source.Endpoint);
        foreach (var (name, hours) in keyspaces)
        {
            var granted = await new Protocol.V1.Lease.LeaseClient(channel).GrantAsync(
                new() { Keyspace = name, InKeyspace = true, Lease = ulong.MaxValue, TtlMs = (ulong)hours * 3_600_000 });
            await before.Keyspace(name).PutAsync("k", name, new KvWriteOptions { Lease = new(granted.Lease) });
        }
        await RunAsync(source, "backup", "create", _backups);
        await RunAsync(_target, "restore", _backups);

        await using var after = await _target.ConnectAsync();
        var map = await after.Cluster.MapAsync();
        Assert.Equal(["etcd", "blue"], map.Keyspaces.Where(each => each.IsEtcd).Select(each => each.Name));
        foreach (var (name, hours) in keyspaces)
        {
            var entry = (await after.Keyspace(name).GetAsync("k"))!.Value;
            Assert.Equal((name, 2UL, ulong.MaxValue), (entry.ValueText, entry.ModRevision, entry.Lease.Value));
            var lease = await after.Leases.InKeyspace(name).TimeToLiveAsync(entry.Lease);
            Assert.InRange(lease.Remaining.TotalHours, hours - 1, hours);
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    [Trait("Category", "Long")]
    public async Task A_restore_keeps_the_users_of_an_etcd_keyspace(bool isContinuous)
    {
        var guarded = new SingleNode();
        guarded.Options = guarded.Options with { EtcdPasswordsWithoutTls = true, EtcdBcryptCost = 4 };
        try
        {
            await guarded.InitializeAsync();
            await RunAsync(guarded, "keyspace", "create", "blue", "--etcd");
            await (isContinuous ? ProtectUnderContinuousBackupAsync(guarded) : ProtectAsync(guarded));
            if (!isContinuous) await RunAsync(guarded, "backup", "create", _backups);
        }
        finally
        {
            await guarded.DisposeAsync();
        }
        await RunAsync(_target, "restore", _backups);

        using var restored = GrpcChannel.ForAddress(_target.Endpoint);
        var (keys, read) = (new KV.KVClient(restored), new RangeRequest { Key = ByteString.CopyFromUtf8("k") });
        var refusal = await Assert.ThrowsAsync<RpcException>(() => keys.RangeAsync(read).ResponseAsync);
        Assert.Equal("etcdserver: user name is empty", refusal.Status.Detail);
        var root = await new Auth.AuthClient(restored).AuthenticateAsync(new() { Name = "root", Password = "secret" });
        var found = await keys.RangeAsync(read, new Metadata { { "token", root.Token } });
        Assert.NotEqual(0, Assert.Single(found.Kvs).Lease);
    }

    /// <summary>Enables Auth, and then writes a key with a lease.</summary>
    private static async Task ProtectAsync(SingleNode node)
    {
        using var channel = GrpcChannel.ForAddress(node.Endpoint);
        var auth = new Auth.AuthClient(channel);
        await auth.UserAddAsync(new() { Name = "root", Password = "secret" });
        await auth.UserGrantRoleAsync(new() { User = "root", Role = "root" });
        await auth.AuthEnableAsync(new());
        var root = new Metadata
        {
            { "token", (await auth.AuthenticateAsync(new() { Name = "root", Password = "secret" })).Token },
        };
        var lease = await new Lease.LeaseClient(channel).LeaseGrantAsync(new() { TTL = 3600 }, root);
        await new KV.KVClient(channel).PutAsync(new() { Key = ByteString.CopyFromUtf8("k"), Lease = lease.ID }, root);
    }

    /// <summary>
    /// Runs <see cref="ProtectAsync"/> during a continuous backup. The full backup is taken first, so only the backup's
    /// log contains these changes.
    /// </summary>
    private async Task ProtectUnderContinuousBackupAsync(SingleNode node)
    {
        await using var client = await node.ConnectAsync();
        using var store = new KvBackupStore(_backups);
        using var stop = new CancellationTokenSource(Patiently.Limit);
        var restorable = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var run = store.RunContinuousBackupAsync(client,
            new() { Interval = TimeSpan.FromSeconds(0.2), OnRestorable = _ => restorable.TrySetResult() }, stop.Token);
        await restorable.Task.WaitAsync(stop.Token);
        await ProtectAsync(node);
        var saved = DateTimeOffset.UtcNow.AddSeconds(1);
        await Patiently.UntilAsync(async () =>
        {
            // Keep writing, because the backup of an idle cluster records its progress only occasionally.
            await client.PutAsync("busy", "");
            return (await store.ListRecoveryWindowsAsync())[^1].Until > saved;
        }, "the log has the changes");
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => run);
    }

    private static async Task RunAsync(SingleNode node, params string[] arguments)
    {
        var run = await CliRun.OfAsync([.. arguments, "--timeout", "2m"], node.Endpoint);
        Assert.True(run.ExitCode == 0, run.Error);
    }
}
