using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Client;
using KvStore.Protocol.V1;
using KvStore.Protocol.V1.Locking;

namespace KvStore.Server.Tests.EndToEnd;

/// <summary>
/// A node that cannot serve a request by itself returns a definite answer long before the call's deadline.
/// </summary>
public sealed class LeaderlessTests
{
    private static readonly ByteString Key = ByteString.CopyFromUtf8("apple");

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_node_that_sees_no_leader_says_that_nothing_was_done()
    {
        await using var nodes = await SomeNodes.StartAsync(count: 2, replicas: 2);
        using var channel = GrpcChannel.ForAddress(nodes.Endpoints[0]);
        var (kv, leases, locks, elections) = (new Kv.KvClient(channel), new Protocol.V1.Lease.LeaseClient(channel),
            new Protocol.V1.Locking.Lock.LockClient(channel), new Election.ElectionClient(channel));
        var lease =
            (await leases.GrantAsync(
                new LeaseGrantRequest
                {
                    TtlMs = 600_000, Keyspace = "system", NearKey = ByteString.CopyFromUtf8("lock/job"),
                }, Patient)).Lease;
        await nodes.EndAsync(2);
        var cluster = new Protocol.V1.Cluster.ClusterClient(channel);
        await Patiently.UntilAsync(
            async () => (await cluster.GetMapAsync(new GetMapRequest())).Groups.All(group => group.LeaderNode == 0),
            "no group has a leader");

        await Task.WhenAll(
            RefusedAsync(kv.GetAsync(new GetRequest { Key = Key }, Patient)),
            RefusedAsync(kv.GetAsync(new GetRequest { Key = Key, Consistency = Consistency.Follower }, Patient)),
            RefusedAsync(kv.PutAsync(new PutRequest { Key = Key, Value = Key }, Patient)),
            RefusedAsync(kv.DeleteAsync(new DeleteRequest { Key = Key }, Patient)),
            RefusedAsync(kv.IncrementAsync(new IncrementRequest { Key = Key, Delta = 1 }, Patient)),
            RefusedAsync(kv.CompareAndSwapAsync(new CompareAndSwapRequest { Key = Key, NewValue = Key }, Patient)),
            RefusedAsync(
                kv.TransactionAsync(
                    new TransactionRequest
                    {
                        Success = { new TransactionOperation { Put = new TransactionPut { Key = Key, Value = Key } } },
                    }, Patient)),
            RefusedAsync(kv.ScanAsync(new ScanRequest { Start = Key }, Patient)),
            RefusedAsync(kv.OpenSessionAsync(new OpenSessionRequest { Key = Key }, Patient)),
            RefusedAsync(leases.GrantAsync(new LeaseGrantRequest { TtlMs = 60_000 }, Patient)),
            RefusedAsync(leases.RevokeAsync(new LeaseRevokeRequest { Lease = lease }, Patient)),
            RefusedAsync(leases.TimeToLiveAsync(new LeaseTimeToLiveRequest { Lease = lease }, Patient)),
            RefusedAsync(leases.ListAsync(new LeaseListRequest(), Patient)),
            RefusedAsync(locks.AcquireAsync(new AcquireLockRequest { Name = "job", Lease = lease }, Patient)),
            RefusedAsync(locks.ReleaseAsync(new ReleaseLockRequest { Name = "job", Token = 1 }, Patient)),
            RefusedAsync(locks.DescribeAsync(new DescribeLockRequest { Name = "job" }, Patient)),
            RefusedAsync(elections.LeaderAsync(new LeaderRequest { Name = "job" }, Patient)),
            WatchRefusedAsync(new Watch.WatchClient(channel)), KeepAliveRefusedAsync(leases, lease));
    }

    [Fact]
    public async Task A_node_that_cannot_confirm_its_map_neither_denies_nor_omits_a_newer_group()
    {
        await using var nodes = await SomeNodes.StartAsync(count: 2, replicas: 2);
        using var channel = GrpcChannel.ForAddress(nodes.Endpoints[0]);
        var leases = new Protocol.V1.Lease.LeaseClient(channel);
        var cluster = new Protocol.V1.Cluster.ClusterClient(channel);
        await using var client = await KvClient.ConnectAsync(nodes.Endpoints[0]);
        var newer = (await cluster.GetMapAsync(new GetMapRequest())).Groups.Max(group => group.GroupId) + 1;
        var position = ByteString.CopyFrom([.. BitConverter.GetBytes(newer), .. new byte[sizeof(ulong)]]);

        var denial = await Assert.ThrowsAsync<RpcException>(
            () => leases.ListAsync(new LeaseListRequest { Group = newer }, Patient).ResponseAsync);
        Assert.Equal($"group: there is no group {newer}", denial.Status.Detail);
        Assert.Equal(StatusCode.NotFound, denial.StatusCode);

        await nodes.EndAsync(2);
        await Patiently.UntilAsync(
            async () => (await cluster.GetMapAsync(new GetMapRequest())).Groups.All(group => group.LeaderNode == 0),
            "no group has a leader");

        await Task.WhenAll(
            RefusedAsync(leases.ListAsync(new LeaseListRequest { Group = newer }, Patient)),
            RefusedAsync(leases.ListAsync(new LeaseListRequest { Resume = position }, Patient)),
            RefusedAsync(cluster.TransferLeadershipAsync(new() { GroupId = newer, TargetNode = 1 }, Patient)),
            Assert.ThrowsAsync<KvUnavailableException>(() => client.Cluster.TransferLeadershipAsync(newer, 1)));
    }

    [Fact]
    public async Task A_node_without_a_replica_asks_those_that_have_one()
    {
        await using var nodes = await SomeNodes.StartAsync(count: 2, replicas: 1);
        foreach (var endpoint in nodes.Endpoints)
        {
            using var channel = GrpcChannel.ForAddress(endpoint);
            var kv = new Kv.KvClient(channel);
            foreach (var key in (string[])["apple", "grape", "nut", "tomato"])
            {
                await kv.PutAsync(
                    new PutRequest { Key = ByteString.CopyFromUtf8(key), Value = ByteString.CopyFromUtf8(endpoint) },
                    Patient);
                foreach (var consistency in (Consistency[])[Consistency.Linearizable, Consistency.Follower])
                    Assert.Equal(endpoint,
                        (await kv.GetAsync(
                            new GetRequest { Key = ByteString.CopyFromUtf8(key), Consistency = consistency },
                            Patient)).Kv.Value.ToStringUtf8());
            }
        }
    }

    private static CallOptions Patient => new(deadline: DateTime.UtcNow + Patiently.Limit);

    private static async Task RefusedAsync<T>(AsyncUnaryCall<T> call)
    {
        var refused = await Assert.ThrowsAsync<RpcException>(() => call.ResponseAsync);
        Assert.True(refused.StatusCode == StatusCode.Unavailable, $"{typeof(T).Name}: {refused.Status}");
        CertainlyNotDone(Error.Parser.ParseFrom(refused.Trailers.GetValueBytes("kvstore-error-bin")));
    }

    private static async Task WatchRefusedAsync(Watch.WatchClient watches)
    {
        using var call = watches.Watch(Patient);
        await call.RequestStream.WriteAsync(new WatchRequest { Create = new WatchCreate { WatchId = 1, Key = Key } });
        Assert.True(await call.ResponseStream.MoveNext(CancellationToken.None));
        CertainlyNotDone(call.ResponseStream.Current.Updates.Single().Ended.Error);
    }

    private static async Task KeepAliveRefusedAsync(Protocol.V1.Lease.LeaseClient leases, ulong lease)
    {
        using var call = leases.KeepAlive(Patient);
        await call.RequestStream.WriteAsync(new LeaseKeepAliveRequest { Leases = { lease } });
        Assert.True(await call.ResponseStream.MoveNext(CancellationToken.None));
        CertainlyNotDone(call.ResponseStream.Current.Error);
    }

    private static void CertainlyNotDone(Error error) =>
        Assert.Equal((ErrorCode.Unavailable, false), (error.Code, error.OutcomeUnknown));
}
