using System.Net;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Client;
using KvStore.Etcd;
using KvStore.Etcd.V3;

namespace KvStore.Server.Tests.Etcd;

/// <summary>What clients of both APIs can do and see while a disk or a quota is full.</summary>
public sealed class NoSpaceTests : IAsyncLifetime
{
    private readonly FillableDisk[] _disks = [new(), new(), new()];
    private SomeNodes _nodes = null!;
    private GrpcChannel _channel = null!;
    private KvClient _client = null!;

    private KV.KVClient Kv => new(_channel);
    private Maintenance.MaintenanceClient Maintenance => new(_channel);

    public async Task InitializeAsync()
    {
        _nodes = await SomeNodes.StartAsync(3, replicas: 3, _disks);
        _channel = GrpcChannel.ForAddress(_nodes.Endpoints[0]);
        _client = await SingleNode.ConnectAsync(_nodes.Endpoints);
    }

    public async Task DisposeAsync()
    {
        await _client.DisposeAsync();
        _channel.Dispose();
        await _nodes.DisposeAsync();
    }

    [Fact]
    public async Task A_full_disk_is_reported_by_every_member_and_permits_deletions_and_compactions()
    {
        var leases = new Lease.LeaseClient(_channel);
        var lease = (await leases.LeaseGrantAsync(new() { TTL = 600 })).ID;
        await Kv.PutAsync(new() { Key = Bytes("leased"), Lease = lease });
        foreach (var key in (string[])["a", "b/1", "b/2", "c"])
        {
            await Kv.PutAsync(new() { Key = Bytes(key) });
            await _client.PutAsync(key, "1");
        }
        _disks[2].IsFull = true;
        await Patiently.UntilAsync(async () => await IsRefusedAsync("probe", 1), "a put is refused");

        await Kv.DeleteRangeAsync(new() { Key = Bytes("a") });
        Assert.Equal(2, (await Kv.DeleteRangeAsync(new() { Key = Bytes("b/"), RangeEnd = Bytes("b0") })).Deleted);
        await Kv.TxnAsync(new() { Success = { new RequestOp { RequestDeleteRange = new() { Key = Bytes("c") } } } });
        await leases.LeaseRevokeAsync(new() { ID = lease });
        var left = await Kv.RangeAsync(new() { Key = Bytes("a"), RangeEnd = Bytes("m") });
        Assert.Empty(left.Kvs);
        await Kv.CompactAsync(new() { Revision = left.Header.Revision });

        await using var fresh = await SingleNode.ConnectAsync(_nodes.Endpoints);
        Assert.True((await fresh.DeleteAsync("a")).Existed);
        Assert.Equal(2, await fresh.DeleteAsync(KvRange.Prefix("b/")));
        await AwaitHealthAsync(HttpStatusCode.ServiceUnavailable);

        _disks[2].IsFull = false;
        await AwaitHealthAsync(HttpStatusCode.OK);
    }

    [Fact]
    public async Task A_deletion_is_not_refused_with_a_put_in_the_same_batch()
    {
        await _client.PutAsync("a/old", "1");
        foreach (var disk in _disks) disk.IsFull = true;
        await Patiently.UntilAsync(async () => await IsRefusedAsync("probe", 1), "a put is refused");
        var range = (await _client.Cluster.MapAsync()).Ranges
            .Last(place => place.Keyspace == "default" && place.Keys.Start.Span.SequenceCompareTo("a/old"u8) <= 0);
        // Wait until the range's Raft group has noticed the full disk on every node. Before that, a batch that mixes
        // puts and deletes is refused as a whole. The SDK would retry the batch, but this test bypasses the SDK.
        foreach (var server in _nodes.Servers)
            await Patiently.UntilAsync(() => server.Node!.SpaceAlarms.IsAnyDiskFull(new(range.Group)),
                "the group has noticed the full disk");
        var batch = new Protocol.V1.Batch
        {
            Route = new() { RangeId = range.Id, Epoch = range.Epoch },
            Operations =
            {
                new Protocol.V1.Operation { Id = 1, Put = new() { Key = Bytes("a/new") } },
                new Protocol.V1.Operation { Id = 2, Delete = new() { Key = Bytes("a/old") } },
            },
        };

        // Send the batch to every node, because only the leader accepts it.
        foreach (var endpoint in _nodes.Endpoints)
        {
            using var channel = GrpcChannel.ForAddress(endpoint);
            using var session = new Protocol.V1.Kv.KvClient(channel).Session();
            await session.RequestStream.WriteAsync(new() { Batches = { batch } });
            for (var results = 0; results < 2; results += session.ResponseStream.Current.Results.Count)
                Assert.True(await session.ResponseStream.MoveNext());
        }
        Assert.Null(await _client.GetAsync("a/old"));
        Assert.Null(await _client.GetAsync("a/new"));
    }

    [Fact]
    public async Task A_put_that_the_quota_refuses_raises_NOSPACE_until_it_would_fit_or_the_alarm_is_disarmed()
    {
        await _client.Keyspaces.SetQuotaAsync("etcd", 1000);
        Assert.False(await IsRefusedAsync("first", 600));
        Assert.True(await IsRefusedAsync("second", 600));
        await AwaitHealthAsync(HttpStatusCode.ServiceUnavailable);
        Assert.Equal([AlarmType.Nospace, AlarmType.Nospace, AlarmType.Nospace],
            (await Maintenance.AlarmAsync(new())).Alarms.Select(alarm => alarm.Alarm));

        await Kv.DeleteRangeAsync(new() { Key = Bytes("first") });
        await AwaitHealthAsync(HttpStatusCode.OK);
        Assert.False(await IsRefusedAsync("second", 600));
        Assert.Empty((await Maintenance.AlarmAsync(new())).Alarms);

        Assert.True(await IsRefusedAsync("never fits", 2000));
        await AwaitHealthAsync(HttpStatusCode.ServiceUnavailable);
        await Maintenance.AlarmAsync(
            new() { Action = AlarmRequest.Types.AlarmAction.Deactivate, MemberID = 1, Alarm = AlarmType.Nospace });
        await AwaitHealthAsync(HttpStatusCode.OK);
    }

    private async Task AwaitHealthAsync(HttpStatusCode expected)
    {
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        foreach (var endpoint in _nodes.Endpoints)
            await Patiently.UntilAsync(async () =>
            {
                using var health = await http.GetAsync(new Uri($"{endpoint}/health"));
                var text = await health.Content.ReadAsStringAsync();
                return health.StatusCode == expected
                    && (health.IsSuccessStatusCode || text.Contains("ALARM NOSPACE", StringComparison.Ordinal));
            }, $"{endpoint}/health returns {expected}");
    }

    private async Task<bool> IsRefusedAsync(string key, int bytes)
    {
        try
        {
            await Kv.PutAsync(new() { Key = Bytes(key), Value = ByteString.CopyFrom(new byte[bytes]) });
            return false;
        }
        catch (RpcException e) when (e.Status.Detail == EtcdError.NoSpace.Status.Detail)
        {
            return true;
        }
    }

    private static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);
}
