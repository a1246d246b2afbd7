using KvStore.Etcd.V3;
using static KvStore.Server.Tests.Etcd.Data.EtcdCaller;

namespace KvStore.Server.Tests.Etcd.Data;

public sealed class EtcdLeaseTests(EtcdNode node) : IClassFixture<EtcdNode>
{
    private readonly EtcdCaller _etcd = node.Etcd;

    [Fact]
    public async Task A_chosen_id_may_be_negative_and_may_be_granted_again_after_its_end()
    {
        await _etcd.GrantAsync(id: -9, ttl: 600);
        var written = await _etcd.PutAsync("held", lease: -9);
        var lease = await _etcd.TimeToLiveAsync(-9);
        Assert.Equal((600, "held", written),
            (lease.GrantedTTL, lease.Keys.Single().ToStringUtf8(), lease.Header.Revision));
        Assert.InRange(lease.TTL, 1, 600);
        Assert.Equal(-9, (await _etcd.RangeAsync(Key("held"))).Kvs[0].Lease);
        Assert.Contains(new LeaseStatus { ID = -9 }, (await _etcd.Leases.LeaseLeasesAsync(new(), Patient)).Leases);

        Assert.Equal(written + 1, (await _etcd.RevokeAsync(-9)).Header.Revision);
        Assert.Empty((await _etcd.RangeAsync(Key("held"))).Kvs);
        Assert.Equal(-1, (await _etcd.TimeToLiveAsync(-9)).TTL);

        await _etcd.GrantAsync(id: -9, ttl: 700);
        Assert.Equal([(-9, 700)], await _etcd.KeepAliveAsync(-9));
    }

    [Fact]
    public async Task Keep_alives_are_answered_in_order_and_an_unknown_lease_has_no_ttl()
    {
        var (first, second) = ((await _etcd.GrantAsync(ttl: 500)).ID, (await _etcd.GrantAsync(ttl: 600)).ID);

        Assert.Equal([(first, 500), (404, 0), (second, 600), (0, 0), (first, 500)],
            await _etcd.KeepAliveAsync(first, 404, second, 0, first));
    }

    [Fact]
    public async Task A_short_ttl_is_raised_and_the_lease_then_expires()
    {
        var lease = await _etcd.GrantAsync(ttl: -1);

        Assert.Equal(2, lease.TTL);
        await Patiently.UntilAsync(
            async () => (await _etcd.TimeToLiveAsync(lease.ID)).TTL == -1, "it expires");
    }
}
