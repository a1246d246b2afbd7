using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Client;
using KvStore.Etcd;
using KvStore.Server.Configuration;
using KvStore.Server.Tests.Etcd.Data;
using static KvStore.Server.Tests.Etcd.Authentication.AuthCaller;
using static KvStore.Server.Tests.Etcd.Data.EtcdCaller;
using Native = KvStore.Protocol.V1;

namespace KvStore.Server.Tests.Etcd.Authentication;

/// <summary>
/// Tests etcd authentication in a cluster that has no TLS and no cluster-wide users. The only users belong to an etcd
/// keyspace.
/// </summary>
public sealed class OpenClusterAuthTests
{
    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [Trait("Category", "Long")]
    public async Task Permissions_hold_with_and_without_a_replica_and_native_calls_are_refused(int node)
    {
        await using var nodes = await SomeNodes.StartAsync(2, replicas: 1, Allow);
        await using var client = await SingleNode.ConnectAsync(nodes.Endpoints);
        await client.Cluster.UpgradeAsync();
        using var channel = GrpcChannel.ForAddress(nodes.Endpoints[node]);
        var anonymous = new AuthCaller(channel.CreateCallInvoker());
        await anonymous.Auth.UserListAsync(new());
        using var earlier = anonymous.Data.Watch();
        await earlier.CreateAsync(EtcdWatchCall.Of(Folder("unused")));
        await anonymous.EnableAsync();
        Assert.True(await Record.ExceptionAsync(async () => Assert.True((await earlier.NextAsync()).Canceled))
            is null or RpcException { StatusCode: StatusCode.InvalidArgument });
        await anonymous.CheckPermissionsAsync();

        var root = await anonymous.SignInAsync("root");
        var lease = (ulong)(await root.Data.GrantAsync()).ID;
        await root.Data.PutAsync("k", lease: (long)lease);
        var (keys, leases) = (new Native.Kv.KvClient(channel), new Native.Lease.LeaseClient(channel));
        await Assert.ThrowsAnyAsync<KvException>(() => client.Keyspace("etcd").PutAsync("k", "v").AsTask());
        await FailsAsync(StatusCode.Unauthenticated, keys.GetAsync(new() { Keyspace = "etcd", Key = Bytes("k") }));
        await FailsAsync(StatusCode.Unauthenticated, leases.RevokeAsync(new() { Keyspace = "etcd", Lease = lease }));
        Assert.Empty((await leases.TimeToLiveAsync(new() { Keyspace = "etcd", Lease = lease, Keys = true })).Keys);
        await client.PutAsync("k", "the other keyspaces stay open");

        // Without TLS, any client can claim to be a forwarding node. A forwarded request must therefore carry the
        // user's token.
        var claim = new Metadata { { "kvstore-forwarded", "1" }, { "kvstore-caller", "3,1,127.0.0.1,0" } };
        await FailsAsync(StatusCode.Unauthenticated,
            keys.GetAsync(new() { Keyspace = "etcd", Key = Bytes("k") }, claim));
        claim.Add(Accounts.EtcdTokens.Header, $"etcd,{root.Token}");
        await FailsAsync(StatusCode.PermissionDenied, keys.GetAsync(new() { Key = Bytes("k") }, claim));

        await root.Auth.AuthDisableAsync(new());
        await anonymous.Data.PutAsync("k");
        await root.Data.PutAsync("k");
        await anonymous.Auth.AuthEnableAsync(new());
        await RefusedAsync(EtcdError.InvalidAuthToken, root.Data.PutAsync("k"));
    }

    [Fact]
    public async Task A_node_without_the_setting_takes_no_password_and_prevents_enabling()
    {
        await using var nodes =
            await SomeNodes.StartAsync(2, replicas: 1, options => options.NodeId == 1 ? Allow(options) : options);
        await using var client = await SingleNode.ConnectAsync(nodes.Endpoints);
        await client.Cluster.UpgradeAsync();
        using GrpcChannel first = GrpcChannel.ForAddress(nodes.Endpoints[0]),
            second = GrpcChannel.ForAddress(nodes.Endpoints[1]);
        var (allowing, refusing) =
            (new AuthCaller(first.CreateCallInvoker()), new AuthCaller(second.CreateCallInvoker()));
        await allowing.Auth.UserListAsync(new());
        await ExplainsAsync("node 2 accepts plain text", allowing.EnableAsync());
        await ExplainsAsync("node 2 accepts plain text", refusing.Auth.AuthEnableAsync(new()).ResponseAsync);
        await ExplainsAsync("only over TLS",
            refusing.Auth.UserAddAsync(new() { Name = "a", Password = "b" }).ResponseAsync);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_node_that_is_cut_off_refuses_etcd_keyspaces_but_no_others()
    {
        await using var nodes = await SomeNodes.StartAsync(3, replicas: 3, Allow);
        await using var client = await SingleNode.ConnectAsync(nodes.Endpoints);
        await client.Cluster.UpgradeAsync();
        using var channel = GrpcChannel.ForAddress(nodes.Endpoints[0]);
        var (caller, keys) = (new AuthCaller(channel.CreateCallInvoker()), new Native.Kv.KvClient(channel));
        await caller.Auth.UserListAsync(new());
        await caller.Data.PutAsync("k");
        await nodes.EndAsync(2);
        await nodes.EndAsync(3);
        await UntilRefusedAsync(EtcdError.NoLeader,
            () => caller.Data.RangeAsync(new() { Key = Bytes("k"), Serializable = true }));
        var stale = new Native.GetRequest { Key = Bytes("k"), Consistency = Native.Consistency.Stale };
        await keys.GetAsync(stale);
        stale.Keyspace = "etcd";
        await FailsAsync(StatusCode.Unavailable, keys.GetAsync(stale));
    }

    [Fact]
    public async Task An_import_is_checked_and_survives_a_restart()
    {
        var node = new SingleNode();
        node.Options = Allow(node.Options);
        try
        {
            await node.InitializeAsync();
            await using (var client = await node.ConnectAsync()) await client.Cluster.UpgradeAsync();
            using var channel = GrpcChannel.ForAddress(node.Endpoint);
            var users = new Native.Users.UsersClient(channel);
            var root = new Native.EtcdUser { Name = "root", PasswordHash = "$2a$31$" + new string('a', 53) };
            var auth = new Native.EtcdAuth { Keyspace = "etcd", Enabled = true, Revision = 17, Users = { root } };
            await ExplainsAsync("cost from 4 to 14", users.ImportEtcdAuthAsync(auth).ResponseAsync);
            root.PasswordHash = BCrypt.Net.BCrypt.HashPassword("root-pw", 4);
            await ExplainsAsync("has the role root", users.ImportEtcdAuthAsync(auth).ResponseAsync);
            root.Roles.Add("root");
            await users.ImportEtcdAuthAsync(auth);
            var token = (await new AuthCaller(channel.CreateCallInvoker()).SignInAsync("root")).Token;

            await node.StopAsync();
            await node.InitializeAsync();
            await using var restarted = await node.ConnectAsync();
            await restarted.PutAsync("ready", "");
            using var again = GrpcChannel.ForAddress(node.Endpoint);
            await RefusedAsync(EtcdError.UserNameEmpty, new AuthCaller(again.CreateCallInvoker()).Data.PutAsync("k"));
            var status = await new AuthCaller(again.CreateCallInvoker(), token).Auth.AuthStatusAsync(new());
            Assert.Equal((true, 17UL, 1L), (status.Enabled, status.AuthRevision, status.Header.Revision));
        }
        finally
        {
            await node.DisposeAsync();
        }
    }

    private static KvStoreServerOptions Allow(KvStoreServerOptions options) =>
        options with { EtcdPasswordsWithoutTls = true, EtcdBcryptCost = 4 };

    private static async Task FailsAsync<T>(StatusCode code, AsyncUnaryCall<T> call) =>
        Assert.Equal(code, (await Assert.ThrowsAsync<RpcException>(() => call.ResponseAsync)).StatusCode);

    private static async Task ExplainsAsync(string text, Task call) => Assert.Contains(text,
        (await Assert.ThrowsAsync<RpcException>(() => call)).Status.Detail, StringComparison.Ordinal);
}
