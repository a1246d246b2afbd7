using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Etcd.V3;
using KvStore.Raft;
using KvStore.Server.Tests.Etcd.Data;
using static KvStore.Server.Tests.Etcd.Data.EtcdCaller;

namespace KvStore.Server.Tests.Etcd;

public sealed class LeaderLossTests
{
    private static readonly Metadata HasLeader = new() { { "hasleader", "true" } };

    [Fact]
    [Trait("Category", "Long")]
    public async Task Calls_that_require_a_leader_end_with_the_quorum_even_if_they_are_idle()
    {
        await using var nodes = await SomeNodes.StartAsync(count: 2, replicas: 2);
        using var first = EtcdNode.Dial(nodes.Endpoints[0]);
        var leader = await LeaderAsync(new EtcdCaller(first.CreateCallInvoker()));
        using var channel = EtcdNode.Dial(nodes.Endpoints[2 - (int)leader]);
        var etcd = new EtcdCaller(channel.CreateCallInvoker());
        var lease = (await etcd.GrantAsync()).ID;
        using EtcdWatchCall required = etcd.Watch(HasLeader), ordinary = etcd.Watch();
        foreach (var stream in (EtcdWatchCall[])[required, ordinary])
            Assert.True((await stream.CreateAsync(EtcdWatchCall.Of(Key("a"), start: -1))).Canceled);
        using var renewals = etcd.Leases.LeaseKeepAlive(Patient.WithHeaders(HasLeader));
        await renewals.RequestStream.WriteAsync(new() { ID = lease });
        Assert.True(await renewals.ResponseStream.MoveNext());

        await nodes.EndAsync(leader);
        // The leadership may have moved to the survivor, which accepts writes until it notices the lost quorum.
        var survivor = nodes.Server(3 - leader).Node!;
        var group = survivor.Map!.Ranges.Single(range => range.IsEtcd).Group;
        await Patiently.UntilAsync(() => survivor.LeaderOf(group) == NodeId.None, "the survivor knows no leader");

        await NoLeaderAsync(etcd.PutAsync("a"));
        await NoLeaderAsync(etcd.Kv.PutAsync(new() { Key = Bytes("a") }, HasLeader).ResponseAsync);
        await NoLeaderAsync(required.NextAsync());
        await NoLeaderAsync(renewals.ResponseStream.MoveNext());
        var local = new RangeRequest { Key = Bytes("a"), Serializable = true };
        await NoLeaderAsync(etcd.Kv.RangeAsync(local, HasLeader).ResponseAsync);
        Assert.Empty((await etcd.RangeAsync(local)).Kvs);
        Assert.True((await ordinary.CreateAsync(EtcdWatchCall.Of(Key("a"), start: -1))).Canceled);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Calls_that_require_a_leader_survive_its_transfer()
    {
        await using var nodes = await SomeNodes.StartAsync(count: 2, replicas: 2, options =>
            options with { ElectionTimeoutMinMilliseconds = 2000, ElectionTimeoutMaxMilliseconds = 4000 });
        using GrpcChannel first = EtcdNode.Dial(nodes.Endpoints[0]), second = EtcdNode.Dial(nodes.Endpoints[1]);
        EtcdCaller[] members = [new(first.CreateCallInvoker()), new(second.CreateCallInvoker())];
        var local = new RangeRequest { Key = Bytes("a"), Serializable = true };
        await LeaderAsync(members[1]);

        var moves = 0;
        await Patiently.UntilAsync(async () =>
        {
            var leader = await LeaderAsync(members[0]);
            var etcd = members[leader - 1];
            // The cluster may move the leader by itself, and then refuses this move.
            var move = Record.ExceptionAsync(
                () => etcd.Maintenance.MoveLeaderAsync(new() { TargetID = 3 - leader }).ResponseAsync);
            while (!move.IsCompleted) Assert.Empty((await etcd.Kv.RangeAsync(local, HasLeader)).Kvs);
            return await move is null && ++moves == 5;
        }, "five leader transfers");
    }

    private static async Task<ulong> LeaderAsync(EtcdCaller etcd)
    {
        var leader = 0UL;
        await Patiently.UntilAsync(async () => await Record.ExceptionAsync(() => etcd.PutAsync("ready")) is null
            && (leader = (await etcd.Maintenance.StatusAsync(new())).Leader) > 0, "a leader");
        return leader;
    }

    private static Task NoLeaderAsync(Task call) => FailsAsync(StatusCode.Unavailable, "no leader", call);
}
