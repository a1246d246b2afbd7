using Google.Protobuf;
using KvStore.Client;
using KvStore.Client.Users;
using KvStore.Protocol.V1;
using KvStore.Server.Keys;

namespace KvStore.Server.Tests.Access.Disclosure;

/// <summary>The SDK routes by a map with placeholders as bounds, also when its user's permissions grow.</summary>
public sealed class HiddenRoutingTests(UserCluster cluster) : IClassFixture<UserCluster>
{
    private static readonly string[] Tenants = ["ann/", "bob/", "cy/", "dee/", "eve/", "fay/", "gus/"];
    private static readonly string[] Names = ["a", "m", "z"];

    [Fact]
    public async Task Calls_find_their_ranges_before_and_after_a_grant()
    {
        await CreateAsync("shop", Tenants);
        var client = cluster.Connect(await cluster.AddAsync("app", On("shop", "bob/")));
        var shop = client.Keyspace("shop");

        await shop.PutAsync("bob/a", "1");
        await shop.PutAsync("bob/z", "1");
        var snapshot = await shop.SnapshotAsync([KvRange.Prefix("bob/")]);
        Assert.Equal(3, await snapshot.CountAsync(KvRange.Prefix("bob/")));
        await Assert.ThrowsAsync<KvPermissionDeniedException>(() => shop.PutAsync("dee/z", "1").AsTask());
        await Assert.ThrowsAsync<KvPermissionDeniedException>(() => shop.GetAsync("ann/z").AsTask());

        // Each kind of call is the first to meet an outdated map.
        await GrantAsync("fay/");
        await shop.PutAsync("fay/a", "1");
        await GrantAsync("gus/");
        await shop.RunAsync(async transaction => await transaction.AddAsync("gus/a"));
        await GrantAsync("ann/");
        Assert.NotNull(await shop.GetAsync("ann/a"));
        await GrantAsync("cy/");
        Assert.Equal(3, await shop.ScanAsync(KvRange.Prefix("cy/")).CountAsync());
        await GrantAsync("dee/");
        var descending = new KvScanOptions { Order = KvScanOrder.Descending };
        Assert.Equal(3, await shop.ScanAsync(KvRange.Prefix("dee/"), descending).CountAsync());

        await GrantAsync("eve/");
        var start = await cluster.Root.Keyspace("shop").SnapshotAsync([KvRange.Prefix("eve/")]);
        var watch = shop.WatchAsync(KvRange.Prefix("eve/"), new KvWatchOptions { ResumeFrom = start.ResumeToken });
        foreach (var name in Names) await cluster.Root.Keyspace("shop").PutAsync($"eve/{name}", "2");
        using var limit = new CancellationTokenSource(Patiently.Limit);
        Assert.Equal(3, await watch.SelectMany(batch => batch.Events).Take(3).CountAsync(limit.Token));

        Task GrantAsync(string tenant) => cluster.Root.Roles.GrantAsync("app", On("shop", tenant));
    }

    [Fact]
    public async Task No_answer_depends_on_the_side_of_a_hidden_bound()
    {
        await CreateAsync("mail", ["dee/"]);
        var node = cluster.Dial(await cluster.AddAsync("curious", On("mail", "bob/"), On("mail", "zoe/")));
        var (keys, leases) = (new Kv.KvClient(node), new Lease.LeaseClient(node));

        var belowBound = await AskAsync(ByteString.CopyFromUtf8("dee/a"));
        Assert.Equal(belowBound, await AskAsync(ByteString.CopyFromUtf8("dee/z")));

        async Task<string> AskAsync(ByteString key)
        {
            var history = await keys.DescribeHistoryAsync(new() { Keyspace = "mail", Key = key });
            var session = await keys.OpenSessionAsync(new() { Keyspace = "mail", Key = key });
            var lease = await leases.GrantAsync(new() { Keyspace = "mail", NearKey = key, TtlMs = 60_000 });
            var watch = await AnyCall.MakeAsync(node, "Watch/Watch",
                new WatchRequest { Create = new() { WatchId = 1, Keyspace = "mail", Start = key } });
            var inverted = await AnyCall.MakeAsync(node, "Kv/Scan",
                new ScanRequest { Keyspace = "mail", Start = key, End = ByteString.CopyFromUtf8("bob/") });
            var put = new Operation { Put = new() { Key = ByteString.CopyFromUtf8("bob/a") } };
            var routed = await AnyCall.MakeAsync(node, "Kv/WriteInOrder",
                new WriteInOrderRequest { Keyspace = "mail", Key = key, Batch = new() { Operations = { put } } });

            Assert.Equal((ErrorCode.PermissionDenied, ErrorCode.PermissionDenied), (inverted.Code, routed.Code));
            var leaseGroup = new StateMachine.Leases.LeaseId(lease.Lease).Owner;
            return $"{history.Header.RangeId} {session.SessionGroup} {leaseGroup} {watch.Text}";
        }
    }

    [Fact]
    public async Task A_resumed_scan_needs_permission_for_its_interval_and_its_position()
    {
        await CreateAsync("post", ["ann/"]);
        var node = cluster.Dial(await cluster.AddAsync("resuming", On("post", "bob/")));
        var own = new ScanRequest
        {
            Keyspace = "post", Start = ByteString.CopyFromUtf8("bob/"), End = ByteString.CopyFromUtf8("bob0"),
            Resume = new ScanPosition(0, 0, "bob/a"u8.ToArray()).Encode(),
        };
        Assert.Equal(ErrorCode.Unspecified, (await AnyCall.MakeAsync(node, "Kv/Scan", own)).Code);

        // Their errors would show on which side of the hidden bound the other tenant's key lies.
        var other = ByteString.CopyFromUtf8("ann/a");
        ScanRequest[] refused =
        [
            new(own) { Start = other, Revision = 1 },
            new(own) { SortBy = SortTarget.Value, Resume = new ScanPosition(0, 0, other.Memory).Encode() },
        ];
        foreach (var scan in refused)
            Assert.Equal(ErrorCode.PermissionDenied, (await AnyCall.MakeAsync(node, "Kv/Scan", scan)).Code);
    }

    private static KvPermission On(string keyspace, string prefix) =>
        new(KvAccess.ReadWrite, KvRange.Prefix(prefix), keyspace);

    /// <summary>Creates a keyspace with three keys for each tenant, and with a range bound at the middle one.</summary>
    private async Task CreateAsync(string keyspace, string[] tenants)
    {
        await cluster.Root.Keyspaces.CreateAsync(keyspace);
        foreach (var tenant in tenants)
        {
            foreach (var name in Names) await cluster.Root.Keyspace(keyspace).PutAsync(tenant + name, "0");
            await cluster.Root.Cluster.SplitRangeAsync($"{tenant}m", new KvSplitOptions { Keyspace = keyspace });
        }
    }
}
