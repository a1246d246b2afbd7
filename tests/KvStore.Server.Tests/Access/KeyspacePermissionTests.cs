using KvStore.Client;
using KvStore.Client.Users;

namespace KvStore.Server.Tests.Access;

public sealed class KeyspacePermissionTests(UserCluster cluster) : IClassFixture<UserCluster>
{
    [Fact]
    public async Task A_role_covers_one_keyspace_by_name_and_can_be_revoked_after_the_drop()
    {
        var root = cluster.Root;
        var permission = new KvPermission(KvAccess.ReadWrite, KvRange.Prefix("app/"), "orders");
        await root.Keyspaces.CreateAsync("orders");
        var app = cluster.Connect(await cluster.AddAsync("app", permission));
        await app.Keyspace("orders").PutAsync("app/1", "1");
        Func<Task>[] forbidden =
        [
            async () => await app.Keyspace("orders").PutAsync("other/1", "1"),
            async () => await app.PutAsync("app/1", "1"), () => app.Keyspaces.CreateAsync("mine"),
            () => app.Keyspaces.SetQuotaAsync("orders", null), () => app.Keyspaces.DropAsync("orders"),
            () => app.Keyspaces.ListAsync(), () => app.Keyspaces.PlaceAsync("orders", null),
        ];
        foreach (var call in forbidden) await Assert.ThrowsAsync<KvPermissionDeniedException>(call);

        var keeping = new KvKeyspaceDropOptions { KeepGrants = true };
        await root.Keyspaces.DropAsync("orders", keeping);
        await root.Keyspaces.CreateAsync("orders");
        await app.Keyspace("orders").PutAsync("app/1", "2");

        await root.Keyspaces.DropAsync("orders", keeping);
        await root.Roles.RevokeAsync("app", permission);
        await Assert.ThrowsAsync<KvNotFoundException>(() => root.Roles.GrantAsync("app", permission));
    }

    [Theory]
    [InlineData("sdk", null, false)]
    [InlineData("http", "", false)]
    [InlineData("kept", """{"keepGrants":true}""", true)]
    public async Task A_drop_removes_only_the_grants_that_name_the_keyspace(string name, string? body, bool keeps)
    {
        var root = cluster.Root;
        await root.Keyspaces.CreateAsync(name);
        var tenant = cluster.Connect(await cluster.AddAsync(name, new(KvAccess.ReadWrite, KvRange.All, name),
            UserCluster.On($"{name}/"), new(KvAccess.Read, KvRange.Prefix("public/"), "*")));
        await tenant.Keyspace(name).PutAsync("secret", "former");

        if (body is null) await root.Keyspaces.DropAsync(name);
        else await DropByHttpAsync(name, body);
        await root.Keyspaces.CreateAsync(name);
        await root.Keyspace(name).PutAsync("secret", "next");

        var denial = await Record.ExceptionAsync(async () => await tenant.Keyspace(name).GetAsync("secret"));
        Assert.Equal(keeps ? null : typeof(KvPermissionDeniedException), denial?.GetType());
        Assert.Null(await tenant.Keyspace(name).GetAsync("public/1"));
        await tenant.PutAsync($"{name}/1", "kept");
    }

    private async Task DropByHttpAsync(string name, string body)
    {
        var address = new Uri($"https://{cluster.Homes[0].Options.ClientAddress}/v1/keyspaces/{name}/drop");
        using var content = new StringContent(body, null, "application/json");
        using var response = await cluster.Http(cluster.Authority.MakeClient("root")).PostAsync(address, content);
        response.EnsureSuccessStatusCode();
    }
}
