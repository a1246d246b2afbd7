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

        await root.Keyspaces.DropAsync("orders");
        await root.Keyspaces.CreateAsync("orders");
        await app.Keyspace("orders").PutAsync("app/1", "2");

        await root.Keyspaces.DropAsync("orders");
        await root.Roles.RevokeAsync("app", permission);
        await Assert.ThrowsAsync<KvNotFoundException>(() => root.Roles.GrantAsync("app", permission));
    }
}
