using Grpc.Core;
using KvStore.Server.Configuration;
using KvStore.Server.Tests.Access;

namespace KvStore.Server.Tests.Etcd.Authentication;

/// <summary>Follows the manual's steps for etcd clients that sign in with a password and have no certificate.</summary>
public sealed class PasswordOnlyTests : IAsyncLifetime
{
    private readonly UserCluster _cluster = new();

    public Task InitializeAsync()
    {
        foreach (var home in _cluster.Homes) home.Options = home.Options with { EtcdBcryptCost = 4 };
        return _cluster.StartAsync(TlsMode.Required);
    }

    public Task DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task A_password_suffices_once_the_cluster_has_a_user()
    {
        await new AuthCaller(_cluster.Dial(_cluster.Authority.MakeClient("operator"))).EnableAsync();
        await Assert.ThrowsAsync<RpcException>(SignInAsync);

        await _cluster.Root.Users.InitializeAsync("root");
        await new Protocol.V1.Users.UsersClient(_cluster.Dial(_cluster.Authority.MakeClient("root"))).ListAsync(new());

        await (await SignInAsync()).Data.PutAsync("ann/key");

        Task<AuthCaller> SignInAsync() => new AuthCaller(_cluster.Dial(certificate: null)).SignInAsync("ann");
    }
}
