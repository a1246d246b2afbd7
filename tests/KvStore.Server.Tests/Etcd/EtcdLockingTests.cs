using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Etcd;
using KvStore.Etcd.V3;
using KvStore.Etcd.V3.Locking;
using Lock = KvStore.Etcd.V3.Locking.Lock;

namespace KvStore.Server.Tests.Etcd;

public sealed class EtcdLockingTests(SingleNode node) : IClassFixture<SingleNode>, IDisposable
{
    private readonly GrpcChannel _channel = GrpcChannel.ForAddress(node.Endpoint);
    private readonly ByteString _name = Bytes(Guid.NewGuid().ToString());

    private KV.KVClient Kv => new(_channel);
    private Lease.LeaseClient Leases => new(_channel);
    private Lock.LockClient Locks => new(_channel);
    private Election.ElectionClient Elections => new(_channel);

    [Fact]
    public async Task Waiters_get_the_lock_in_order_after_an_unlock_or_the_end_of_a_lease()
    {
        var first = await LockAsync(await GrantAsync(0xabc));
        var second = await QueueAsync(await GrantAsync(-0xabc));
        var third = await QueueAsync(await GrantAsync());
        Assert.Equal($"{_name.ToStringUtf8()}/abc", first.Key.ToStringUtf8());

        var unlocked = await Locks.UnlockAsync(new UnlockRequest { Key = first.Key });
        Assert.Equal($"{_name.ToStringUtf8()}/-abc", (await second).Key.ToStringUtf8());
        Assert.True((await second).Header.Revision >= unlocked.Header.Revision);
        await Leases.LeaseRevokeAsync(new LeaseRevokeRequest { ID = -0xabc });
        Assert.Equal((await third).Key, Assert.Single(await ClaimsAsync()).Key);
    }

    [Fact]
    public async Task A_client_that_locks_by_itself_excludes_the_service()
    {
        var own = Bytes($"{_name.ToStringUtf8()}/zzz");
        await Kv.PutAsync(new PutRequest { Key = own });
        var waiting = await QueueAsync(lease: 0);
        var deleted = await Kv.DeleteRangeAsync(new DeleteRangeRequest { Key = own });
        Assert.True((await waiting).Header.Revision >= deleted.Header.Revision);
        var lease = new LeaseTimeToLiveRequest { ID = Assert.Single(await ClaimsAsync()).Lease };
        Assert.Equal(60, (await Leases.LeaseTimeToLiveAsync(lease)).GrantedTTL);
    }

    [Fact]
    public async Task A_refused_claim_does_not_leave_the_lease_that_the_node_granted_for_it()
    {
        var before = (await Leases.LeaseLeasesAsync(new())).Leases;

        var refusal = await Assert.ThrowsAsync<RpcException>(
            () => Locks.LockAsync(new LockRequest { Name = Bytes(new string('n', 2 << 20)) }).ResponseAsync);

        Assert.Equal(StatusCode.InvalidArgument, refusal.StatusCode);
        Assert.Empty((await Leases.LeaseLeasesAsync(new())).Leases.Except(before));
    }

    [Fact]
    public async Task A_cancelled_waiter_leaves_the_queue_and_its_successor_keeps_waiting()
    {
        var held = await LockAsync(await GrantAsync());
        using var cancel = new CancellationTokenSource();
        var cancelled = await QueueAsync(await GrantAsync(), cancel.Token);
        var last = await QueueAsync(await GrantAsync());
        await cancel.CancelAsync();
        await Assert.ThrowsAsync<RpcException>(() => cancelled);
        await Patiently.UntilAsync(async () => (await ClaimsAsync()).Count == 2, "the claim is withdrawn");
        var unlocked = await Locks.UnlockAsync(new UnlockRequest { Key = held.Key });
        Assert.True((await last).Header.Revision >= unlocked.Header.Revision);
    }

    [Fact]
    public async Task A_repeated_call_keeps_its_position_when_the_first_is_cancelled()
    {
        var (holder, waiter) = (await GrantAsync(), await GrantAsync());
        var held = await LockAsync(holder);
        using var cancel = new CancellationTokenSource();
        var original = await QueueAsync(waiter, cancel.Token);
        var repeated = await QueueAsync(waiter);
        await cancel.CancelAsync();
        await Assert.ThrowsAsync<RpcException>(() => original);
        Assert.Equal(held.Key, (await LockAsync(holder)).Key);
        await Locks.UnlockAsync(new UnlockRequest { Key = held.Key });
        Assert.Equal((await repeated).Key, Assert.Single(await ClaimsAsync()).Key);
    }

    [Fact]
    public async Task A_waiter_without_a_lease_does_not_get_the_lock()
    {
        Assert.Equal(EtcdError.LeaseNotFound.Status, await ErrorOf(LockAsync(404)));
        var held = await LockAsync(await GrantAsync());
        var lease = await GrantAsync();
        var waiting = await QueueAsync(lease);
        await Leases.LeaseRevokeAsync(new LeaseRevokeRequest { ID = lease });
        await Locks.UnlockAsync(new UnlockRequest { Key = held.Key });
        Assert.Equal(new Status(StatusCode.Unknown, "mutex: session is expired"), await ErrorOf(waiting));
    }

    [Fact]
    public async Task An_observer_sees_each_leader_and_each_proclaimed_value()
    {
        using var observer = Elections.Observe(new LeaderRequest { Name = _name });
        var first = (await CampaignAsync("first")).Leader;
        Assert.Equal("first", await ObservedAsync());
        var second = CampaignAsync("second");
        foreach (var value in (string[])["a", "b"])
            await Elections.ProclaimAsync(new ProclaimRequest { Leader = first, Value = Bytes(value) });
        Assert.Equal(Bytes("b"), (await Elections.LeaderAsync(new LeaderRequest { Name = _name })).Kv.Value);
        await Elections.ResignAsync(new ResignRequest { Leader = first });
        Assert.Equal(["a", "b", "second"], [await ObservedAsync(), await ObservedAsync(), await ObservedAsync()]);
        Assert.True((await second).Leader.Rev > first.Rev);

        async Task<string> ObservedAsync()
        {
            Assert.True(await observer.ResponseStream.MoveNext().WaitAsync(Patiently.Limit));
            return observer.ResponseStream.Current.Kv.Value.ToStringUtf8();
        }
    }

    [Fact]
    public async Task Elections_report_the_errors_of_etcd()
    {
        var former = (await CampaignAsync("former")).Leader;
        await Elections.ResignAsync(new ResignRequest { Leader = former });
        await Elections.ResignAsync(new ResignRequest { Leader = former });
        foreach (var revision in (long[])[former.Rev, 0])
        {
            former.Rev = revision;
            Assert.Equal(new Status(StatusCode.Unknown, "election: not leader"),
                await ErrorOf(Elections.ProclaimAsync(new ProclaimRequest { Leader = former }).ResponseAsync));
        }

        Assert.Equal(new Status(StatusCode.Unknown, "election: no leader"),
            await ErrorOf(Elections.LeaderAsync(new LeaderRequest { Name = _name }).ResponseAsync));
        Assert.Equal(new Status(StatusCode.Unknown, "\"leader\" field must be provided"),
            await ErrorOf(Elections.ResignAsync(new ResignRequest()).ResponseAsync));
    }

    [Fact]
    public async Task A_waiter_is_told_that_the_node_stops()
    {
        await LockAsync(await GrantAsync());
        var waiting = await QueueAsync(await GrantAsync());
        await node.StopAsync();
        await node.InitializeAsync();
        Assert.Equal(StatusCode.Unavailable, (await ErrorOf(waiting)).StatusCode);
    }

    public void Dispose() => _channel.Dispose();

    private static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);

    private static async Task<Status> ErrorOf(Task call)
    {
        var status = (await Assert.ThrowsAsync<RpcException>(() => call)).Status;
        return new Status(status.StatusCode, status.Detail);
    }

    private async Task<long> GrantAsync(long id = 0) =>
        (await Leases.LeaseGrantAsync(new LeaseGrantRequest { ID = id, TTL = 3600 })).ID;

    private Task<LockResponse> LockAsync(long lease, CancellationToken cancellationToken = default) =>
        Locks.LockAsync(new LockRequest { Name = _name, Lease = lease }, cancellationToken: cancellationToken)
            .ResponseAsync.WaitAsync(Patiently.Limit, CancellationToken.None);

    /// <summary>
    /// Starts a Lock call and waits until the server has written the caller's key in the lock's queue. Returns the
    /// call, which may still be waiting for the lock.
    /// </summary>
    private async Task<Task<LockResponse>> QueueAsync(long lease, CancellationToken cancellationToken = default)
    {
        var before = (await ClaimsAsync()).Sum(claim => claim.Version);
        var call = LockAsync(lease, cancellationToken);
        await Patiently.UntilAsync(async () => (await ClaimsAsync()).Sum(claim => claim.Version) > before, "it waits");
        return call;
    }

    private async Task<CampaignResponse> CampaignAsync(string value) => await Elections
        .CampaignAsync(new CampaignRequest { Name = _name, Lease = await GrantAsync(), Value = Bytes(value) })
        .ResponseAsync.WaitAsync(Patiently.Limit);

    private async Task<IReadOnlyList<KeyValue>> ClaimsAsync() => (await Kv.RangeAsync(
        new RangeRequest { Key = _name, RangeEnd = Bytes($"{_name.ToStringUtf8()}0") })).Kvs;
}
