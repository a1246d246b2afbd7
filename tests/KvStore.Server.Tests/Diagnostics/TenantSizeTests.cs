using Google.Protobuf;
using Grpc.Core;
using KvStore.Client;
using KvStore.Client.Diagnostics;
using KvStore.Client.Transactions;
using KvStore.Client.Users;
using KvStore.Protocol.V1;
using KvStore.Server.Accounts;
using KvStore.Server.Tests.Access;
using KeyBounds = KvStore.Storage.Engine.KeyBounds;

namespace KvStore.Server.Tests.Diagnostics;

/// <summary>Compares reported sizes with those of generated tenants, whose records lie on two nodes.</summary>
public sealed class TenantSizeTests(UserCluster cluster) : IClassFixture<UserCluster>
{
    [Theory, InlineData(1), InlineData(2), InlineData(3)]
    [Trait("Category", "Long")]
    public async Task A_prefix_counts_the_entries_whose_records_all_lie_in_it(int seed)
    {
        var tenants = await GeneratedTenants.CreateAsync(cluster.Root, $"sizes-{seed}", seed);
        var random = new Random(seed);

        foreach (var prefix in tenants.Prefixes.OrderBy(_ => random.Next()).Take(20).Append("").Append("org/"))
        {
            var top = await TopAsync(cluster.Root, tenants.Keyspace, prefix);
            Assert.Equal((prefix, tenants.SizeOf(prefix)), (prefix, Figures(top.Size!)));
            Assert.Equal(top.Size!.TotalBytes, top.PrefixSizes.Sum(row => row.Size.TotalBytes));
        }

        var rows = (await TopAsync(cluster.Root, tenants.Keyspace, "org/")).PrefixSizes;
        Assert.Equal(rows.OrderByDescending(row => row.Size.TotalBytes), rows);
        foreach (var prefix in GeneratedTenants.Names.Select(name => $"org/{name}/"))
            Assert.Equal(tenants.SizeOf(prefix), Figures(rows.Single(row => $"{row.Prefix.Key}" == prefix).Size));

        var measured = await SizesAsync(cluster.Authority.MakeClient("root"), tenants.Keyspace, tenants.Prefixes);
        Assert.Equal(tenants.Prefixes.Select(prefix => (prefix, tenants.SizeOf(prefix))),
            tenants.Prefixes.Zip(measured.Select(size => ((long)size.Keys, (long)size.Bytes, (long)size.IndexBytes))));
        Assert.DoesNotContain(measured, size => size.Estimated);

        var everything = await TopAsync(cluster.Root, keyspace: null, prefix: "");
        Assert.Equal(tenants.SizeOf("org/"),
            Figures(everything.PrefixSizes.Single(row => row.Prefix.Keyspace == tenants.Keyspace).Size));
        Assert.DoesNotContain(everything.PrefixSizes,
            row => row.Prefix.Keyspace.Contains(':', StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_tenants_user_measures_its_own_prefix_and_nothing_else()
    {
        var tenants = await GeneratedTenants.CreateAsync(cluster.Root, "shared", seed: 4);
        var certificate =
            await cluster.AddAsync("acme", new KvPermission(KvAccess.Read, KvRange.Prefix("org/acme/"), "shared"));
        var acme = cluster.Connect(certificate);

        var top = await TopAsync(acme, "shared", "org/acme/");
        Assert.Equal(tenants.SizeOf("org/acme/"), Figures(top.Size!));
        Assert.All(top.PrefixSizes.Select(row => row.Prefix).Concat(top.Keys.Select(row => row.Key)),
            key => Assert.StartsWith("org/acme/", $"{key.Key}", StringComparison.Ordinal));
        Assert.Empty(top.Users.Concat(top.Clients));
        Assert.Equal((ulong)top.Size!.IndexBytes,
            (await SizesAsync(certificate, "shared", ["org/acme/"]))[0].IndexBytes);

        foreach (var (keyspace, prefix) in ((string, string)[])[("shared", ""), ("shared", "org/"),
            ("shared", "org/acme"), ("shared", "org/zeta/"), ("default", "org/acme/"), ("absent", "org/acme/")])
        {
            await Assert.ThrowsAsync<KvPermissionDeniedException>(() => TopAsync(acme, keyspace, prefix));
            var refusal =
                await Assert.ThrowsAsync<RpcException>(() => SizesAsync(certificate, keyspace, ["org/acme/", prefix]));
            Assert.Equal(StatusCode.PermissionDenied, refusal.StatusCode);
        }
        await Assert.ThrowsAsync<KvPermissionDeniedException>(() => TopAsync(acme, keyspace: null, prefix: ""));

        var owner =
            cluster.Connect(await cluster.AddAsync("owner", new KvPermission(KvAccess.Read, KvRange.All, "shared")));
        Assert.Equal(tenants.SizeOf(""), Figures((await TopAsync(owner, "shared", "")).Size!));
    }

    [Fact]
    public async Task A_large_interval_is_estimated_and_a_small_one_beside_it_is_exact()
    {
        const int Keys = 5000;
        await cluster.Root.Keyspaces.CreateAsync("large");
        var keyspace = cluster.Root.Keyspace("large");
        foreach (var numbers in Enumerable.Range(0, Keys).Chunk(500))
            await keyspace.Transaction().Then([.. numbers.Select(n => KvOperation.Put($"a/{n:d4}", "1234"))])
                .CommitAsync();
        await keyspace.PutAsync("b/1", "1234");
        var root = cluster.Authority.MakeClient("root");

        var sizes = await SizesAsync(root, "large", ["a/", .. Enumerable.Repeat("b/", 255)]);

        Assert.True(sizes[0].Estimated);
        Assert.InRange(sizes[0].Bytes, 8ul * Keys, 12ul * Keys);
        Assert.Equal(new StoredSize { Keys = 1, Bytes = 7 }, sizes[1]);
        foreach (var count in (int[])[0, 257])
            Assert.Equal(StatusCode.InvalidArgument, (await Assert.ThrowsAsync<RpcException>(() =>
                SizesAsync(root, "large", [.. Enumerable.Repeat("b/", count)]))).StatusCode);
    }

    /// <summary>Confirms the number in docs/guide/tenants.md.</summary>
    [Fact]
    public async Task The_user_table_has_room_for_about_5000_tenants_with_their_own_user_and_role()
    {
        const string Name = "t1234567";
        await cluster.AddAsync(Name, UserCluster.On($"org/{Name}/"),
            KvPermission.OnLocks(KvAccess.ReadWrite, $"org/{Name}/"));
        await cluster.Root.Users.SetPasswordAsync(Name, UserCluster.Password);

        var table = (await cluster.Servers[0].Node!.Users.ReadAsync(CancellationToken.None)).State;
        var bytes = table.Users.Single(user => user.Name == Name).CalculateSize()
            + table.Roles.Single(role => role.Name == Name).CalculateSize();
        Assert.InRange(UserRules.TableBytesMax / bytes, 5000, 6000);
    }

    private static (long Keys, long Bytes, long IndexBytes) Figures(KvStoredSize size) =>
        (size.Keys, size.Bytes, size.IndexBytes);

    /// <summary>A node omits its sizes if the machine is too busy to sample them in time.</summary>
    private static async Task<KvTopReport> TopAsync(KvClient client, string? keyspace, string prefix)
    {
        var options = new KvTopOptions { Keyspace = keyspace, Prefix = prefix, Limit = 1000 };
        KvTopReport? top = null;
        await Patiently.UntilAsync(
            async () => (top = await client.Cluster.Diagnostics.TopAsync(options)).AreSizesComplete, "all are sampled");
        Assert.Empty(top!.Missing);
        return top;
    }

    private async Task<List<StoredSize>> SizesAsync(string certificate, string keyspace, IReadOnlyList<string> prefixes)
    {
        var request = new SizesRequest { Keyspace = keyspace };
        foreach (var (start, end) in prefixes.Select(prefix => KeyBounds.Prefix(((KvBytes)prefix).Span)))
            request.Intervals.Add(
                new KeyInterval { Key = ByteString.CopyFrom(start.Span), End = ByteString.CopyFrom(end.Span) });

        var nodes = await Task.WhenAll(Enumerable.Range(0, cluster.Homes.Length).Select(node =>
            new Protocol.V1.Diagnostics.DiagnosticsClient(cluster.Dial(certificate, node)).SizesAsync(request)
                .ResponseAsync));
        return [.. nodes[0].Sizes.Zip(nodes[1].Sizes, (one, other) => new StoredSize
        {
            Keys = one.Keys + other.Keys, Bytes = one.Bytes + other.Bytes,
            IndexBytes = one.IndexBytes + other.IndexBytes, Estimated = one.Estimated || other.Estimated,
        })];
    }
}
