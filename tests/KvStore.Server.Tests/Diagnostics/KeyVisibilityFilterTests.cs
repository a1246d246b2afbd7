using Google.Protobuf;
using KvStore.Client;
using KvStore.Client.Diagnostics;
using KvStore.Client.Users;
using KvStore.Protocol.V1;
using KvStore.Server.Tests.Access;
using static KvStore.Server.Tests.Access.UserCluster;
using static KvStore.Server.Tests.Diagnostics.TopTests;

namespace KvStore.Server.Tests.Diagnostics;

public sealed class KeyVisibilityFilterTests(UserCluster cluster) : IClassFixture<UserCluster>
{
    [Fact]
    public async Task Reports_name_only_the_keys_and_prefixes_that_their_caller_may_read()
    {
        var all = new KvTopOptions { Limit = 100, Window = TimeSpan.FromSeconds(30) };
        var certificate = await cluster.AddAsync("ops", On("a/open/", KvAccess.Read), On("a/", KvAccess.Write));
        var ops = cluster.Connect(certificate).Cluster.Diagnostics;
        await Assert.ThrowsAsync<KvPermissionDeniedException>(() => ops.TopAsync());
        await Assert.ThrowsAsync<KvPermissionDeniedException>(() => ops.SlowAsync());
        await cluster.Root.Roles.GrantAsync("ops", KvAdmin.Metrics);

        await cluster.Root.PutAsync("a/open/1", "1");
        await cluster.Root.PutAsync("a/secret/1", "1");
        await cluster.Root.Keyspace("etcd").PutAsync("a/open/1", "1");
        foreach (var node in (int[])[0, 1])
            await new Kv.KvClient(cluster.Dial(certificate, node))
                .GetAsync(new GetRequest { Key = ByteString.CopyFromUtf8("a/open/1") });

        var top = await ops.TopAsync(all with { Depth = 2 });
        Assert.Empty(top.Missing);
        Assert.Equal(["default a/open/1", "default hidden", "etcd hidden"], Names(top.Keys.Select(row => row.Key)));
        Assert.Equal(["default a/open/", "default hidden", "etcd hidden"], Names(top.Prefixes.Select(row => row.Key)));
        Assert.Equal(["default a/open/", "default hidden", "etcd hidden"],
            Names(top.LargestPrefixes.Select(row => row.Prefix)));
        Assert.Equal(["ops", "root"], top.Users.Select(row => row.Name).Order());
        Assert.All((await ops.TopAsync(all)).Prefixes, row => Assert.Null(row.Key.Key));
        Assert.Single((await ops.TopAsync(all with { Prefix = "a/open/" })).Keys);
        await Assert.ThrowsAsync<KvPermissionDeniedException>(() => ops.TopAsync(all with { Prefix = "a/s" }));
        await Assert.ThrowsAsync<KvNotFoundException>(() => ops.TopAsync(all with { Keyspace = "none" }));
        await Assert.ThrowsAsync<KvInvalidArgumentException>(() => ops.TopAsync(all with { Depth = 17 }));
        Assert.Contains("default a/secret/1",
            Names((await cluster.Root.Cluster.Diagnostics.TopAsync(all)).Keys.Select(row => row.Key)));

        // The put waits until the reservation expires.
        var interval = new KeyInterval { Key = ByteString.CopyFromUtf8("a/secret/1") };
        await new Kv.KvClient(cluster.Dial(certificate: cluster.Authority.MakeClient("root")))
            .ReserveKeysAsync(new ReserveKeysRequest { Intervals = { interval } });
        await cluster.Root.PutAsync("a/secret/1", "2");
        var named = (await cluster.Root.Cluster.Diagnostics.SlowAsync()).Calls.Last(call => call.Lock is not null);
        Assert.Equal(("reservation", "root", "default a/secret/1"),
            (named.Lock!.Kind, named.Lock.User, NameOf(named.Lock.Key)));
        var hidden = (await ops.SlowAsync()).Calls.Last(call => call.Lock is not null);
        Assert.Equal(("default hidden", "default hidden"), (NameOf(hidden.Key), NameOf(hidden.Lock!.Key)));
        Assert.DoesNotContain("secret", hidden.Cause, StringComparison.Ordinal);
    }

    private static IEnumerable<string> Names(IEnumerable<KvReportedKey> keys) => keys.Select(NameOf).Order();
}
