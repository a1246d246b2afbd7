using Grpc.Net.Client;
using KvStore.Client;
using KvStore.Server.Tests.EndToEnd;

namespace KvStore.Cli.Tests;

public sealed class EtcdKeyspaceBackupTests(SingleNode source) : IClassFixture<SingleNode>, IAsyncLifetime
{
    private readonly string _backups = Directory.CreateTempSubdirectory("kvstore-etcd-backups-").FullName;
    private readonly SingleNode _target = new();

    public Task InitializeAsync()
    {
        _target.Options = _target.Options with { Token = "restored" };
        return _target.InitializeAsync();
    }

    public Task DisposeAsync()
    {
        Directory.Delete(_backups, recursive: true);
        return _target.DisposeAsync();
    }

    [Fact]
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
            Assert.Equal((name, true), (entry.ValueText, entry.ModRevision > 1_000_000));
            var lease = await after.Leases.InKeyspace(name).TimeToLiveAsync(entry.Lease);
            Assert.InRange(lease.Remaining.TotalHours, hours - 1, hours);
        }
    }

    private static async Task RunAsync(SingleNode node, params string[] arguments)
    {
        var run = await CliRun.OfAsync([.. arguments, "--timeout", "2m"], node.Endpoint);
        Assert.True(run.ExitCode == 0, run.Error);
    }
}
