using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Client;
using KvStore.Client.Users;
using KvStore.Etcd;
using KvStore.Server.Tests.Access;
using static KvStore.Server.Tests.Etcd.Authentication.AuthCaller;
using static KvStore.Server.Tests.Etcd.Data.EtcdCaller;
using AlarmAction = KvStore.Etcd.V3.AlarmRequest.Types.AlarmAction;
using Native = KvStore.Protocol.V1;

namespace KvStore.Server.Tests.Etcd.Authentication;

/// <summary>
/// Tests the etcd users of the keyspace "blue" in a cluster that also has cluster-wide users. One of the two nodes has
/// no replica of the keyspace and relays requests to the other.
/// </summary>
public sealed class SecuredClusterAuthTests : IAsyncLifetime
{
    private readonly UserCluster _cluster = new();
    private readonly List<GrpcChannel> _channels = [];
    private string _administrator = "";

    public async Task InitializeAsync()
    {
        foreach (var home in _cluster.Homes)
            home.Options =
                home.Options with { EtcdPorts = $"blue={home.SpareAddress.Split(':')[1]}", EtcdBcryptCost = 4 };
        await _cluster.InitializeAsync();
        _administrator = _cluster.Authority.Make("root-raw", "kvstore://test/client/root");
    }

    public Task DisposeAsync()
    {
        foreach (var channel in _channels) channel.Dispose();
        return _cluster.DisposeAsync();
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Permissions_hold_on_both_nodes_and_end_with_the_keyspace()
    {
        for (var node = 0; node < 2; node++)
        {
            await CreateBlueAsync();
            await RefusedAsync(EtcdError.UserNameEmpty, Blue(node).EnableAsync());
            Assert.Empty((await Blue(node, _administrator).Auth.UserListAsync(new())).Users);
            await Blue(node, _administrator).EnableAsync();
            await Blue(node).CheckPermissionsAsync();
            var root = await Blue(node).SignInAsync("root");
            Assert.Single((await root.Data.Maintenance.AlarmAsync(
                new() { Action = AlarmAction.Activate, Alarm = KvStore.Etcd.V3.AlarmType.Nospace })).Alarms);
            await _cluster.Root.Keyspaces.DropAsync("blue");
            await UntilRefusedAsync(EtcdError.InvalidAuthToken,
                () => root.Data.Maintenance.AlarmAsync(new()).ResponseAsync);
        }
    }

    [Fact]
    public async Task A_keyspaces_root_gains_nothing_outside_it_and_cannot_open_it()
    {
        await CreateBlueAsync();
        var app = await _cluster.AddAsync("app", new KvPermission(KvAccess.ReadWrite, KvRange.Prefix("app/"), "blue"));
        await _cluster.Root.Users.SetPasswordAsync("app", UserCluster.Password);
        await RefusedAsync(EtcdError.PermissionDenied, Blue(0, app).EnableAsync());
        await Blue(0, _administrator).EnableAsync();
        await new AuthCaller(_cluster.Dial(_administrator)).EnableAsync();
        var root = await Blue(0).SignInAsync("root");

        for (var node = 0; node < 2; node++)
        {
            // A token of the keyspace "blue" must not be valid elsewhere, although the keyspace "etcd" and the cluster
            // each have a user named root with the same password.
            var other = new AuthCaller(_cluster.Dial(null, node), root.Token);
            await RefusedAsync(EtcdError.InvalidAuthToken, other.Data.PutAsync("k"));
            await RefusedAsync(EtcdError.InvalidAuthToken, other.Data.GrantAsync());
            await RefusedAsync(EtcdError.InvalidAuthToken, other.Auth.AuthDisableAsync(new()).ResponseAsync);
            Metadata[] attempts =
            [
                new() { { "authorization", $"Bearer {root.Token}" } },
                new() { { "authorization", $"Bearer {root.Token[Accounts.EtcdTokens.Prefix.Length..]}" } },
                new() { { "kvstore-forwarded", "1" }, { Accounts.EtcdTokens.Header, $"blue,{root.Token}" } },
            ];
            foreach (var headers in attempts)
            {
                var native = _cluster.Dial(null, node);
                await UnauthenticatedAsync(
                    new Native.Users.UsersClient(native).ExportAsync(new(), headers).ResponseAsync);
                await UnauthenticatedAsync(
                    new Native.Kv.KvClient(native).GetAsync(new() { Key = Bytes("k") }, headers).ResponseAsync);
            }
        }

        // A user of the keyspace does not replace the cluster's user of the same name.
        await root.Auth.UserAddAsync(new() { Name = "app", Password = "app-pw" });
        await root.Auth.UserGrantRoleAsync(new() { User = "app", Role = "root" });
        await (await Blue(0).SignInAsync("app", UserCluster.Password)).Data.PutAsync("app/k");
        await RefusedAsync(EtcdError.PermissionDenied, Blue(0, app).Data.PutAsync("other"));
        await _cluster.Connect(app).Keyspace("blue").PutAsync("app/k", "native");
        var ann = Blue(0, _cluster.Authority.MakeClient("ann"));
        await ann.Data.PutAsync("ann/k");
        await RefusedAsync(EtcdError.PermissionDenied, ann.Data.PutAsync("app/k"));

        await root.Auth.AuthDisableAsync(new());
        await RefusedAsync(EtcdError.InvalidAuthToken, root.Auth.AuthEnableAsync(new()).ResponseAsync);
        await UntilRefusedAsync(EtcdError.InvalidAuthToken, () => root.Data.PutAsync("k"));
        await RefusedAsync(EtcdError.UserNameEmpty, Blue(1).Data.PutAsync("k"));
        await RefusedAsync(EtcdError.AuthenticationFailed, Blue(1).SignInAsync("ann"));

        static async Task UnauthenticatedAsync(Task call) =>
            Assert.Equal(StatusCode.Unauthenticated, (await Assert.ThrowsAsync<RpcException>(() => call)).StatusCode);
    }

    private async Task CreateBlueAsync()
    {
        await _cluster.Root.Keyspaces.CreateAsync("blue", new KvKeyspaceOptions { IsEtcd = true });
        AuthCaller[] nodes = [Blue(0, _administrator), Blue(1, _administrator)];
        foreach (var node in nodes)
            await Patiently.UntilAsync(
                async () => await Record.ExceptionAsync(() => node.Data.PutAsync("first")) is null,
                "the node serves the keyspace");
    }

    private AuthCaller Blue(int node, string? certificate = null)
    {
        _channels.Add(GrpcChannel.ForAddress($"https://{_cluster.Homes[node].SpareAddress}",
            new GrpcChannelOptions { HttpClient = _cluster.Http(certificate) }));
        return new AuthCaller(_channels[^1].CreateCallInvoker());
    }
}
