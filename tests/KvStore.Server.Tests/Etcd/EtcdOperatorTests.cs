using System.Net;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Etcd;
using KvStore.Etcd.V3;
using AlarmAction = KvStore.Etcd.V3.AlarmRequest.Types.AlarmAction;

namespace KvStore.Server.Tests.Etcd;

/// <summary>
/// Tests the etcd API's operator calls, such as alarms, in a cluster where only one node has a replica of the keyspace.
/// </summary>
public sealed class EtcdOperatorTests
{
    private static readonly ByteString Key = ByteString.CopyFromUtf8("a");

    [Fact]
    public async Task A_raised_alarm_refuses_puts_and_leases_on_every_node_until_it_is_disarmed()
    {
        await using var cluster = await SomeNodes.StartAsync(count: 2, replicas: 1);
        using GrpcChannel first = GrpcChannel.ForAddress(cluster.Endpoints[0]),
            second = GrpcChannel.ForAddress(cluster.Endpoints[1]);
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        await new KV.KVClient(first).PutAsync(new() { Key = Key });
        var alarm = new AlarmMember { Alarm = AlarmType.Nospace };
        Assert.Equal([alarm], await AlarmsAsync(first, AlarmAction.Activate));
        Assert.Equal([alarm], await AlarmsAsync(second, AlarmAction.Activate));

        foreach (var channel in (GrpcChannel[])[first, second])
        {
            var keys = new KV.KVClient(channel);
            Assert.Equal([alarm], await AlarmsAsync(channel, AlarmAction.Get));
            await RefusedAsync(EtcdError.NoSpace, keys.PutAsync(new() { Key = Key }));
            await RefusedAsync(EtcdError.NoSpace,
                keys.TxnAsync(new() { Failure = { new RequestOp { RequestPut = new() { Key = Key } } } }));
            await RefusedAsync(EtcdError.NoSpace, new Lease.LeaseClient(channel).LeaseGrantAsync(new() { TTL = 60 }));
            await keys.DeleteRangeAsync(new() { Key = Key, PrevKv = true });
            using var health = await http.GetAsync(new Uri($"http://{channel.Target}/health"));
            Assert.Equal(HttpStatusCode.ServiceUnavailable, health.StatusCode);
        }

        Assert.Equal([alarm], await AlarmsAsync(second, AlarmAction.Deactivate));
        Assert.Empty(await AlarmsAsync(first, AlarmAction.Deactivate));
        Assert.Empty(await AlarmsAsync(first, AlarmAction.Get));
        await new KV.KVClient(first).PutAsync(new() { Key = Key });
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    [Trait("Category", "Long")]
    public async Task The_keys_outlive_a_removed_member_that_had_their_only_replica(bool asksItself)
    {
        await using var cluster = await SomeNodes.StartAsync(count: 3, replicas: 1);
        using var any = GrpcChannel.ForAddress(cluster.Endpoints[0]);
        await new KV.KVClient(any).PutAsync(new() { Key = Key });
        var holder = (await new Maintenance.MaintenanceClient(any).StatusAsync(new())).Leader;
        using GrpcChannel own = GrpcChannel.ForAddress(cluster.Endpoints[(int)holder - 1]),
            other = GrpcChannel.ForAddress(cluster.Endpoints[(int)holder % 3]);

        var response = await new Cluster.ClusterClient(asksItself ? own : other)
            .MemberRemoveAsync(new() { ID = holder }, deadline: DateTime.UtcNow.AddMinutes(2));
        await cluster.EndAsync(holder);

        Assert.Equal(((ulong[])[1, 2, 3]).Except([holder]), response.Members.Select(member => member.ID));
        Assert.Single((await new KV.KVClient(other).RangeAsync(new() { Key = Key })).Kvs);
        await RefusedAsync(EtcdError.MemberNotFound,
            new Cluster.ClusterClient(other).MemberRemoveAsync(new() { ID = 9 }));
    }

    [Fact]
    public async Task A_node_that_cannot_confirm_its_map_denies_no_member()
    {
        await using var cluster = await SomeNodes.StartAsync(count: 2, replicas: 2);
        using var channel = GrpcChannel.ForAddress(cluster.Endpoints[0]);
        await new KV.KVClient(channel).PutAsync(new() { Key = Key });
        await cluster.EndAsync(2);
        var native = new Protocol.V1.Cluster.ClusterClient(channel);
        await Patiently.UntilAsync(
            async () => (await native.GetMapAsync(new())).Groups.All(group => group.LeaderNode == 0),
            "no group has a leader");

        var refusal = await Assert.ThrowsAsync<RpcException>(
            () => new Cluster.ClusterClient(channel).MemberRemoveAsync(new() { ID = 3 }).ResponseAsync);

        Assert.Equal(StatusCode.Unavailable, refusal.StatusCode);
    }

    [Fact]
    public async Task A_member_whose_replicas_have_no_other_node_stays()
    {
        await using var cluster = await SomeNodes.StartAsync(count: 2, replicas: 2);
        using var channel = GrpcChannel.ForAddress(cluster.Endpoints[0]);
        await new KV.KVClient(channel).PutAsync(new() { Key = Key });
        var refusal = await Assert.ThrowsAsync<RpcException>(
            () => new Cluster.ClusterClient(channel).MemberRemoveAsync(new() { ID = 2 }).ResponseAsync);
        Assert.Equal(
            "etcdserver: a group has 2 replicas on 2 active nodes, so no node can take over a replica: add a node first",
            refusal.Status.Detail);
    }

    private static async Task<IEnumerable<AlarmMember>> AlarmsAsync(GrpcChannel channel, AlarmAction action) =>
        (await new Maintenance.MaintenanceClient(channel)
            .AlarmAsync(new() { Action = action, Alarm = AlarmType.Nospace })).Alarms;

    private static async Task RefusedAsync<T>(EtcdError expected, AsyncUnaryCall<T> call) =>
        Assert.Equal(expected.Status.Detail,
            (await Assert.ThrowsAsync<RpcException>(() => call.ResponseAsync)).Status.Detail);
}
