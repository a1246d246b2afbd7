using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Etcd.V3;

namespace KvStore.Cli.Tests;

/// <summary>What an etcd client finds in a cluster that has taken over from its own.</summary>
public sealed class EtcdContinuityTests
{
    private const long Holder = 7, Waiter = -5, Idle = 9, Ttl = 600, LongRevision = 100_000_000_000_000;

    private static readonly RangeRequest All = new() { Key = Bytes("\0"), RangeEnd = Bytes("\0") };

    [Theory, InlineData("promote"), InlineData("restore")]
    [Trait("Category", "Long")]
    public Task The_other_ways_keep_them_too(string way) => Keys_keep_their_revisions_and_leases_their_ids(way);

    [Theory, InlineData("switchover")]
    public async Task Keys_keep_their_revisions_and_leases_their_ids(string way)
    {
        await using var sites = await TwoSites.StartAsync();
        using var first = GrpcChannel.ForAddress(sites.A.Endpoint);
        var keys = new KV.KVClient(first);
        await TwoSites.RunAsync(sites.A, "put", "ready", "", "--keyspace", "etcd");
        foreach (var id in new[] { Holder, Waiter, Idle })
            await new Lease.LeaseClient(first).LeaseGrantAsync(new() { ID = id, TTL = Ttl });
        await PutAsync(("z", Holder), ("y", 0), ("x", 0), ("gone", 0), ("y", 0));
        await sites.FollowAsync(sites.B);
        await PutAsync(("c", Waiter), ("b", 0), ("x", 0), ("a", 0), ("b", 0));
        await keys.DeleteRangeAsync(new() { Key = Bytes("gone") });
        var before = await keys.RangeAsync(All);

        await sites.WithBothAsync(way == "switchover" ? way : "verify", sites.B);
        if (way == "switchover")
        {
            // An error makes the holder try again, whereas a TTL of 0 would end its session.
            await Assert.ThrowsAsync<RpcException>(() => RenewAsync(first, Holder));
            Assert.Equal(StatusCode.Unavailable,
                (await Assert.ThrowsAsync<RpcException>(() => keys.RangeAsync(All).ResponseAsync)).StatusCode);
        }
        if (way == "promote") await TwoSites.RunAsync(sites.B, "standby", way, sites.Location, "--yes");
        if (way == "restore")
        {
            await sites.WipeAsync(sites.B);
            Assert.Equal("7", (await TwoSites.RunAsync(sites.B, way, sites.Location)).Trim());
        }

        using var second = GrpcChannel.ForAddress(sites.B.Endpoint);
        var after = await new KV.KVClient(second).RangeAsync(All);
        Assert.Equal(before.Kvs, after.Kvs);
        Assert.InRange(after.Header.Revision, before.Header.Revision + uint.MaxValue, LongRevision - 1);
        await new KV.KVClient(second).DeleteRangeAsync(new() { Key = Bytes("z") });
        Assert.Equal((Ttl, Ttl, way == "promote" ? 0 : Ttl),
            (await RenewAsync(second, Holder), await RenewAsync(second, Waiter), await RenewAsync(second, Idle)));
        using var watch = new Watch.WatchClient(second).Watch(deadline: DateTime.UtcNow + Patiently.Limit);
        await watch.RequestStream.WriteAsync(
            new() { CreateRequest = new() { Key = Bytes("a"), StartRevision = before.Header.Revision + 1 } });
        Assert.NotEqual(0, (await watch.ResponseStream.ReadAllAsync().FirstAsync(one => one.Canceled)).CompactRevision);

        await TwoSites.RunAsync(sites.B, "keyspace", "create", "later", "--etcd");
        await using var client = await sites.B.ConnectAsync();
        Assert.InRange((long)(await client.Cluster.MapAsync()).Keyspaces[^1].FirstRevision, 2, LongRevision - 1);

        async Task PutAsync(params (string Key, long Lease)[] puts)
        {
            foreach (var (key, lease) in puts) await keys.PutAsync(new() { Key = Bytes(key), Lease = lease });
        }
    }

    [Fact]
    public async Task An_empty_keyspace_with_long_revisions_continues_above_them()
    {
        await using var sites = await TwoSites.StartAsync();
        using var primary = GrpcChannel.ForAddress(sites.A.Endpoint);
        await new Protocol.V1.Backup.BackupClient(primary).StartAboveAsync(new() { Number = 1UL << 60 });
        await sites.FollowAsync(sites.B);
        await sites.WithBothAsync("switchover", sites.B);
        using var channel = GrpcChannel.ForAddress(sites.B.Endpoint);
        Assert.True((await new KV.KVClient(channel).RangeAsync(All)).Header.Revision > (1L << 60) + 1);
    }

    [Fact]
    public async Task A_verification_compares_revisions_and_lease_ids()
    {
        await using var sites = await TwoSites.StartAsync();
        await using var standby = await sites.B.ConnectAsync();
        using var channel = GrpcChannel.ForAddress(sites.A.Endpoint);
        await TwoSites.RunAsync(sites.A, "put", "older", "", "--keyspace", "etcd");
        await new Lease.LeaseClient(channel).LeaseGrantAsync(new() { ID = Holder, TTL = Ttl });
        await new KV.KVClient(channel).PutAsync(new() { Key = Bytes("leased"), Lease = Holder });
        await sites.FollowAsync(sites.B);
        var keys = await standby.Keyspace("etcd")
            .ScanAsync(Client.KvRange.All, new Client.KvScanOptions { Consistency = Client.KvConsistency.Stale })
            .ToListAsync();

        await sites.StopCommandsAsync();
        await standby.Cluster.Standby.ReplicateAsync("etcd", (await standby.Cluster.Standby.GetRoleAsync()).Fence,
            batch: uint.MaxValue,
            [
                keys[0] with { Lease = new(Idle), TimeToLive = TimeSpan.FromSeconds(Ttl) },
                keys[1] with { CreateRevision = 1 },
            ]);
        sites.StartCommands(sites.B);
        var run = await CliRun.OfAsync(
            ["standby", "verify", sites.Location, "--primary", sites.A.Endpoint, "--timeout", "1m"], sites.B.Endpoint);

        Assert.Equal(4, run.ExitCode);
        Assert.Matches("(?s)leased.* differs in its lease.*older.* has another create revision", run.Error);
    }

    private static async Task<long> RenewAsync(GrpcChannel site, long lease)
    {
        using var call = new Lease.LeaseClient(site).LeaseKeepAlive();
        await call.RequestStream.WriteAsync(new() { ID = lease });
        return (await call.ResponseStream.ReadAllAsync().FirstAsync()).TTL;
    }

    private static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);
}
