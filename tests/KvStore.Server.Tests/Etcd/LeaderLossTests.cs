using Grpc.Core;
using KvStore.Etcd.V3;
using KvStore.Server.Tests.EndToEnd;
using KvStore.Server.Tests.Etcd.Data;
using static KvStore.Server.Tests.Etcd.Data.EtcdCaller;

namespace KvStore.Server.Tests.Etcd;

public sealed class LeaderLossTests
{
    private static readonly Metadata HasLeader = new() { { "hasleader", "true" } };

    [Fact]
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

        await NoLeaderAsync(etcd.PutAsync("a"));
        await NoLeaderAsync(required.NextAsync());
        await NoLeaderAsync(renewals.ResponseStream.MoveNext());
        var local = new RangeRequest { Key = Bytes("a"), Serializable = true };
        await NoLeaderAsync(etcd.Kv.RangeAsync(local, HasLeader).ResponseAsync);
        Assert.Empty((await etcd.RangeAsync(local)).Kvs);
        Assert.True((await ordinary.CreateAsync(EtcdWatchCall.Of(Key("a"), start: -1))).Canceled);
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
