using System.Net;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Etcd;
using KvStore.Etcd.V3;

namespace KvStore.Server.Tests.Etcd;

public sealed class EtcdMaintenanceTests(SingleNode node) : IClassFixture<SingleNode>, IDisposable
{
    private readonly GrpcChannel _channel = GrpcChannel.ForAddress(node.Endpoint);

    private KV.KVClient Kv => new(_channel);
    private Maintenance.MaintenanceClient Maintenance => new(_channel);

    [Fact]
    public async Task The_hash_depends_on_the_keys_at_a_revision()
    {
        var old = await PutAsync(Kv, "a", new byte[700_000]);
        var before = await Maintenance.HashKVAsync(new());
        await PutAsync(Kv, "b", new byte[700_000]);
        var twoPages = await Maintenance.HashKVAsync(new());
        var newest = await PutAsync(Kv, "c", [1]);
        var after = await Maintenance.HashKVAsync(new());
        Assert.Distinct([before.Hash, twoPages.Hash, after.Hash]);
        Assert.Equal((old, newest, -1), (before.HashRevision, after.HashRevision, after.CompactRevision));
        Assert.Equal(before.Hash, (await Maintenance.HashKVAsync(new() { Revision = old })).Hash);

        await Kv.CompactAsync(new() { Revision = newest });
        await Maintenance.DefragmentAsync(new());
        Assert.Equal(after.Hash, (await Maintenance.HashAsync(new())).Hash);
        Assert.Equal(newest, (await Maintenance.HashKVAsync(new())).CompactRevision);
        await RefusedAsync(EtcdError.Compacted, Maintenance.HashKVAsync(new() { Revision = old }));
        await RefusedAsync(EtcdError.FutureRevision, Maintenance.HashKVAsync(new() { Revision = long.MaxValue }));
    }

    [Fact]
    public async Task A_quota_that_is_used_up_raises_NOSPACE_until_there_is_room()
    {
        await using var client = await node.ConnectAsync();
        await PutAsync(Kv, "large", new byte[1000]);
        await client.Keyspaces.SetQuotaAsync("etcd", 1000);
        await Patiently.UntilAsync(async () => (await Maintenance.AlarmAsync(new())).Alarms.Count > 0, "an alarm");
        var alarm = new AlarmMember { MemberID = 1, Alarm = AlarmType.Nospace };
        await Maintenance.AlarmAsync(
            new() { Action = AlarmRequest.Types.AlarmAction.Deactivate, MemberID = 1, Alarm = alarm.Alarm });
        Assert.Equal([alarm], (await Maintenance.AlarmAsync(new())).Alarms);
        var status = await Maintenance.StatusAsync(new());
        Assert.Equal((1000, "memberID:1 alarm:NOSPACE "), (status.DbSizeQuota, Assert.Single(status.Errors)));
        // The keyspace's Raft group enforces a new quota only shortly after the quota appears in the cluster map.
        await Patiently.UntilAsync(async () => await PutNewKeyAsync() != "", "a put is refused");
        Assert.Equal(EtcdError.NoSpace.Status.Detail, await PutNewKeyAsync());

        await client.Keyspaces.SetQuotaAsync("etcd", null);
        await Patiently.UntilAsync(async () => (await Maintenance.AlarmAsync(new())).Alarms.Count == 0, "no alarm");
        await Patiently.UntilAsync(async () => await PutNewKeyAsync() == "", "a put succeeds");

        Task<string> PutNewKeyAsync() =>
            OutcomeAsync(Kv.PutAsync(new() { Key = ByteString.CopyFrom(Guid.NewGuid().ToByteArray()) }));
    }

    [Fact]
    public async Task Calls_that_are_left_out_name_a_kvctl_command()
    {
        MethodDescriptor[] leftOut =
        [
            .. Cluster.Descriptor.Methods.Where(method => method.Name is not ("MemberList" or "MemberRemove")),
            .. KvStore.Etcd.V3.Maintenance.Descriptor.Methods.Where(method => method.Name is "Downgrade"),
        ];
        var bytes = Marshallers.Create(message => message, message => message);
        foreach (var method in leftOut)
        {
            var untyped =
                new Method<byte[], byte[]>(MethodType.Unary, method.Service.FullName, method.Name, bytes, bytes);
            var refusal = await Assert.ThrowsAsync<RpcException>(
                () => _channel.CreateCallInvoker().AsyncUnaryCall(untyped, null, default, []).ResponseAsync);
            Assert.Equal(StatusCode.Unimplemented, refusal.StatusCode);
            Assert.Matches($"^KvStore does not support {method.Name}: .*'kvctl [a-z]+ [a-z]+'", refusal.Status.Detail);
        }
    }

    [Fact]
    public async Task Without_users_authentication_is_not_enabled()
    {
        var auth = new Auth.AuthClient(_channel);
        Assert.False((await auth.AuthStatusAsync(new())).Enabled);
        await RefusedAsync(EtcdError.AuthenticationNotEnabled, auth.AuthenticateAsync(new() { Name = "root" }));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Members_agree_on_the_hash_move_the_leader_and_report_each_others_full_disks()
    {
        var disks = new[] { new FillableDisk(), new FillableDisk(), new FillableDisk() };
        await using var nodes = await SomeNodes.StartAsync(3, replicas: 3, disks);
        var channels = nodes.Endpoints.Select(GrpcChannel.ForAddress).ToArray();
        var members = channels.Select(channel => new Maintenance.MaintenanceClient(channel)).ToArray();
        var listed = (await new Cluster.ClusterClient(channels[1]).MemberListAsync(new())).Members;
        Assert.Equal(nodes.Endpoints.Select((url, i) => ((ulong)i + 1, $"node-{i + 1}", url)),
            listed.Select(member => (member.ID, member.Name, member.ClientURLs.Single())));

        // The cluster may move the leader by itself at any time, so the test cannot predict which node returns which
        // error. It retries on all nodes until it has seen both errors.
        var errors = new HashSet<string>();
        await Patiently.UntilAsync(async () =>
        {
            foreach (var member in members)
                errors.Add(await OutcomeAsync(member.MoveLeaderAsync(new() { TargetID = 9 })));
            return errors.Contains(EtcdError.NotLeader.Status.Detail)
                && errors.Contains(EtcdError.BadLeaderTransferee.Status.Detail);
        }, "a follower and the leader have refused");
        await Patiently.UntilAsync(async () =>
        {
            if ((await members[0].StatusAsync(new())).Leader is not (> 0 and var leader)) return false;
            var target = leader % 3 + 1;
            return await OutcomeAsync(members[leader - 1].MoveLeaderAsync(new() { TargetID = target })) == ""
                && (await members[leader - 1].StatusAsync(new())).Leader == target;
        }, "the leader has moved");

        var kv = new KV.KVClient(channels[0]);
        await Patiently.UntilAsync(
            async () => await OutcomeAsync(kv.PutAsync(new() { Key = ByteString.CopyFromUtf8("a") })) == "", "a put");
        var hashes = new HashSet<uint>();
        foreach (var member in members)
        {
            await Patiently.UntilAsync(async () =>
            {
                var call = member.HashKVAsync(new() { Revision = 2 });
                if (await OutcomeAsync(call) != "") return false;
                hashes.Add((await call).Hash);
                return true;
            }, "the member reaches a leader");
        }

        Assert.Single(hashes);

        disks[2].IsFull = true;
        var full = new AlarmMember { MemberID = 3, Alarm = AlarmType.Nospace };
        await Patiently.UntilAsync(async () => (await members[0].AlarmAsync(new())).Alarms.Contains(full), "NOSPACE");
        Assert.Empty((await members[2].AlarmAsync(new() { Alarm = AlarmType.Corrupt })).Alarms);
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        using var health = await http.GetAsync(new Uri($"{nodes.Endpoints[2]}/health?serializable=true"));
        Assert.Equal((HttpStatusCode.ServiceUnavailable, """{"health":"false","reason":"ALARM NOSPACE"}"""),
            (health.StatusCode, await health.Content.ReadAsStringAsync()));
        await http.GetStringAsync(new Uri($"{nodes.Endpoints[2]}/health?serializable=true&exclude=NOSPACE"));
        await nodes.EndAsync(2);
        disks[2].IsFull = false;
        Assert.Empty((await members[0].AlarmAsync(new())).Alarms);
        foreach (var channel in channels) channel.Dispose();
    }

    public void Dispose() => _channel.Dispose();

    private static async Task<long> PutAsync(KV.KVClient kv, string key, byte[] value) =>
        (await kv.PutAsync(new() { Key = ByteString.CopyFromUtf8(key), Value = ByteString.CopyFrom(value) }))
        .Header.Revision;

    private static async Task<string> OutcomeAsync<T>(AsyncUnaryCall<T> call) =>
        (await Record.ExceptionAsync(() => call.ResponseAsync) as RpcException)?.Status.Detail ?? "";

    private static async Task RefusedAsync<T>(EtcdError expected, AsyncUnaryCall<T> call)
    {
        var status = (await Assert.ThrowsAsync<RpcException>(() => call.ResponseAsync)).Status;
        Assert.Equal((expected.Status.StatusCode, expected.Status.Detail), (status.StatusCode, status.Detail));
    }
}
