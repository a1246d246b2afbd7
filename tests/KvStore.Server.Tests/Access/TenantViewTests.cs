using System.Text;
using Google.Protobuf;
using Grpc.Core;
using KvStore.Client;
using KvStore.Client.Indexes;
using static KvStore.Server.Tests.Access.UserCluster;

namespace KvStore.Server.Tests.Access;

/// <summary>Tests how a tenant's user and a client with a tenant's prefix use a per-tenant index.</summary>
public sealed class TenantViewTests(UserCluster cluster) : IClassFixture<UserCluster>
{
    private const string Ann = """{"login":"ann"}""", Bob = """{"login":"bob"}""";

    [Theory]
    [InlineData(KvTransport.Session)]
    [InlineData(KvTransport.Unary)]
    public async Task A_transaction_sees_its_writes_and_conflicts_only_with_its_own_tenant(KvTransport transport)
    {
        var prefix = await CreateAsync($"{transport}");
        var user = cluster.Connect(await cluster.AddAsync($"{transport}", On($"{prefix}acme/")),
            options => options.Transport = transport);
        var acme = user.WithPrefix($"{prefix}acme/");

        var (keys, attempts) = await acme.RunAsync(async tx =>
        {
            tx.Put("users/2", Bob);
            var page = await acme.Indexes.QueryAsync(tx, "users/", "login");
            var other = tx.Attempt == 1 ? "acme" : "zeta";
            await cluster.Root.PutAsync($"{prefix}{other}/users/3", """{"login":"cat"}""");
            return (page.Items.Select(entry => entry.KeyText), tx.Attempt);
        });

        Assert.Equal(["users/1", "users/2", "users/3"], keys);
        Assert.Equal(2, attempts);
        Assert.Equal(2, await user.RunAsync(async tx =>
        {
            tx.Delete($"{prefix}acme/users/3");
            return await user.Indexes.CountAsync(tx, prefix, "login", new() { Equal = ["acme"] });
        }));
    }

    [Fact]
    public async Task A_retry_reserves_only_the_records_of_the_queried_tenant()
    {
        var prefix = await CreateAsync("reserved");

        var footprint = await cluster.Root.RunAsync(async tx =>
        {
            await cluster.Root.Indexes.CountAsync(tx, prefix, "login", new() { Equal = ["acme"] });
            return ((Client.Internal.Transactions.ClientTransactionAttempt)tx).Footprint.ToList();
        });

        Assert.Equal([KvRange.Prefix($"{prefix}acme/users/")], footprint);
    }

    [Fact]
    public async Task A_retry_reserves_nothing_for_a_query_whose_bounds_exclude_every_value()
    {
        var prefix = await CreateAsync("empty");
        var user = cluster.Connect(await cluster.AddAsync("empty", On($"{prefix}acme/")));
        var query = new KvIndexQuery { Equal = ["acme"], From = "z", Through = "a" };

        var footprint = await user.RunAsync(async tx =>
        {
            Assert.Empty((await user.Indexes.QueryAsync(tx, prefix, "login", query)).Items);
            Assert.Equal(0, await user.Indexes.CountAsync(tx, prefix, "login", query));
            return ((Client.Internal.Transactions.ClientTransactionAttempt)tx).Footprint.ToList();
        });

        Assert.Empty(footprint);
    }

    [Fact]
    public async Task The_drop_of_a_view_fails_over_gRPC_and_finds_no_index_in_the_SDK_and_over_HTTP()
    {
        var prefix = await CreateAsync("dropped");
        var (view, root) = ($"{prefix}acme/users/", cluster.Authority.MakeClient("root"));

        var refusal = await Assert.ThrowsAsync<RpcException>(() => DropAsync(cluster.Dial(root), view));
        Assert.Equal(StatusCode.NotFound, refusal.StatusCode);
        Assert.Contains("one tenant's view", refusal.Status.Detail, StringComparison.Ordinal);
        Assert.False((await DropAsync(cluster.Dial(root), $"{prefix}acme/files/")).Existed);

        Assert.False(await cluster.Root.Indexes.DropAsync(view, "login"));
        var address = $"https://{cluster.Homes[0].Options.ClientAddress}/v1/keyspaces/default/indexes/login/drop";
        using var body = new StringContent("{}", Encoding.UTF8, "application/json");
        using var response = await cluster.Http(root).PostAsync(new Uri($"{address}?prefix={view}"), body);
        Assert.Equal("""{"existed":false,"done":true}""", (await response.Content.ReadAsStringAsync()).Trim());
        Assert.Equal(1, await cluster.Root.Indexes.CountAsync(view, "login"));
    }

    [Fact]
    public async Task A_view_is_listed_as_an_index_without_the_tenant_and_the_progress()
    {
        var prefix = await CreateAsync("listed");
        var user = cluster.Connect(await cluster.AddAsync("listed", On($"{prefix}acme/")));
        var definition = new KvIndexDefinition("users/", "login", new KvIndexField("/login")) { IsUnique = true };
        var view = new KvIndexStatus(definition, KvIndexState.Ready, 0, 0, Failure: null) { Tenant = "acme" };

        foreach (var acme in new[] { user, cluster.Root }.Select(client => client.WithPrefix($"{prefix}acme/")))
        {
            Assert.Equal(view, await acme.Indexes.DescribeAsync("users/", "login"));
            Assert.Equal([view], await acme.Indexes.ListAsync());
            Assert.Empty(await acme.Indexes.ListAsync("files/"));
            Assert.False(await acme.Indexes.DropAsync("users/", "login"));
            var repeated = await Assert.ThrowsAsync<KvInvalidArgumentException>(
                () => acme.Indexes.QueryAsync("users/", "login", new() { Equal = ["acme", "ann"] }));
            Assert.Contains("has 1 besides the tenant", repeated.Message, StringComparison.Ordinal);
        }
        var listed = Assert.Single(await user.Indexes.ListAsync());
        Assert.Equal($"{prefix}acme/users/", listed.Definition.Prefix.ToString());
        Assert.Null(Assert.Single(await cluster.Root.Indexes.ListAsync(prefix)).Tenant);
        await Assert.ThrowsAsync<KvPermissionDeniedException>(() => user.Indexes.DescribeAsync(prefix, "login"));
    }

    [Fact]
    public async Task An_index_on_the_prefix_of_a_view_hides_it()
    {
        var acme = cluster.Root.WithPrefix($"{await CreateAsync("hidden")}acme/");
        await acme.PutAsync("users/2", """{"login":"bob","city":"Oslo"}""");
        var cursor = (await acme.Indexes.QueryAsync("users/", "login", new() { Size = 1 })).NextCursor;

        await acme.Indexes.CreateAsync(new("users/", "login", new KvIndexField("/city")));
        await Patiently.UntilAsync(() => cluster.Servers.DistinctBy(each => each.Node!.Map!.Revision).Count() == 1,
            "both nodes know the index");

        Assert.Null(Assert.Single(await acme.Indexes.ListAsync()).Tenant);
        Assert.Equal(1, await acme.Indexes.CountAsync("users/", "login", new() { Equal = ["Oslo"] }));
        await Assert.ThrowsAsync<KvInvalidArgumentException>(
            () => acme.Indexes.QueryAsync("users/", "login", new() { Cursor = cursor }));
    }

    [Fact]
    public async Task Only_a_reader_of_all_tenants_learns_why_a_build_has_failed()
    {
        await cluster.Root.PutAsync("failed/zeta/users/2", Ann);
        await Assert.ThrowsAsync<KvPreconditionFailedException>(() => CreateAsync("failed"));
        var user = cluster.Connect(await cluster.AddAsync("failed", On("failed/acme/")));
        var query = new KvIndexQuery { Equal = ["acme"] };

        Func<Task>[] calls =
        [
            () => user.Indexes.QueryAsync("failed/", "login", query),
            () => user.Indexes.CountAsync("failed/", "login", query),
            () => user.Indexes.QueryAsync("failed/acme/users/", "login"),
            () => cluster.Root.WithPrefix("failed/acme/").Indexes.CountAsync("users/", "login"),
        ];
        foreach (var call in calls)
        {
            var refusal = await Assert.ThrowsAsync<KvPreconditionFailedException>(call);
            Assert.Equal(KvErrorReason.IndexNotReady, refusal.Reason);
            Assert.DoesNotMatch(@"zeta|\bann\b|duplicate", refusal.Message);
        }
        Assert.True(await user.Indexes.ListAsync() is [{ State: KvIndexState.Failed, Failure: null }]);
        var explained = await Assert.ThrowsAsync<KvPreconditionFailedException>(
            () => cluster.Root.Indexes.QueryAsync("failed/", "login", query));
        Assert.Contains("failed/zeta/users/2", explained.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_cursor_is_useless_after_its_permission_was_revoked()
    {
        var prefix = await CreateAsync("revoked");
        await cluster.Root.PutAsync($"{prefix}acme/users/2", Bob);
        var user = cluster.Connect(await cluster.AddAsync("revoked", On($"{prefix}acme/"), On($"{prefix}zeta/")));
        var query = new KvIndexQuery { Equal = ["acme"], Size = 1 };
        query = query with { Cursor = (await user.Indexes.QueryAsync(prefix, "login", query)).NextCursor };
        Assert.NotNull(query.Cursor);

        await cluster.Root.Roles.RevokeAsync("revoked", On($"{prefix}acme/"));
        foreach (var server in cluster.Servers) await server.Node!.Users.ReadAsync(CancellationToken.None);

        await Assert.ThrowsAsync<KvPermissionDeniedException>(() => user.Indexes.QueryAsync(prefix, "login", query));
        await Assert.ThrowsAsync<KvInvalidArgumentException>(
            () => user.Indexes.QueryAsync(prefix, "login", query with { Equal = ["zeta"] }));
    }

    [Fact]
    public async Task A_first_value_gives_no_access_to_a_global_index_and_does_not_reveal_its_name()
    {
        await cluster.Root.Indexes.CreateAsync(new("global/", "company", new KvIndexField("/company")));
        var user = cluster.Connect(await cluster.AddAsync("global", On("global/acme/")));

        foreach (var name in (string[])["company", "missing"])
            await Assert.ThrowsAsync<KvPermissionDeniedException>(
                () => user.Indexes.CountAsync("global/", name, new() { Equal = ["acme"] }));
        await Assert.ThrowsAsync<KvNotFoundException>(() => user.Indexes.CountAsync("global/acme/", "company"));
    }

    private static Task<Protocol.V1.DropIndexResponse> DropAsync(CallInvoker node, string prefix) =>
        new Protocol.V1.Indexes.IndexesClient(node).DropAsync(
            new() { Index = new() { Prefix = ByteString.CopyFromUtf8(prefix), Name = "login" } }).ResponseAsync;

    /// <summary>Gives the tenants acme and zeta one user each, creates their index, and returns its prefix.</summary>
    private async Task<string> CreateAsync(string name)
    {
        foreach (var tenant in (string[])["acme", "zeta"]) await cluster.Root.PutAsync($"{name}/{tenant}/users/1", Ann);
        await cluster.Root.Indexes.CreateAsync(
            new($"{name}/", "login", KvIndexField.Tenant(subprefix: "users/"), new("/login")) { IsUnique = true });
        return $"{name}/";
    }
}
