using System.Net;
using Grpc.Core;
using KvStore.Client;
using KvStore.Client.Migration;
using KvStore.Server.Configuration;
using KvStore.Server.Tests.Access;
using static KvStore.Server.Tests.Access.AccountTests;
using Native = KvStore.Protocol.V1;

namespace KvStore.Server.Tests.Etcd.Authentication;

/// <summary>Tests a cluster with TLS whose only users are those of an etcd keyspace.</summary>
public sealed class EtcdRootTests : IAsyncLifetime
{
    private readonly UserCluster _cluster = new();

    public Task InitializeAsync()
    {
        foreach (var home in _cluster.Homes) home.Options = home.Options with { EtcdBcryptCost = 4 };
        return _cluster.StartAsync(TlsMode.Required);
    }

    public Task DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task Only_root_and_the_nodes_administer_it()
    {
        var (shared, ann) = (_cluster.Authority.MakeClient("shared"), _cluster.Authority.MakeClient("ann"));
        var migrations = _cluster.Root.Cluster.Migrations;
        Assert.Equal(KvKeyspaceProtection.Certificates, (await migrations.DescribeAsync("etcd")).Protection);
        await AnImportThatLocksOutItsCallerIsRefusedAsync(shared);

        await new AuthCaller(_cluster.Dial(shared)).EnableAsync();
        await Task.WhenAll(_cluster.Servers.Select(server => server.Node!.Users.ReadAsync(default).AsTask()));
        Assert.Equal(KvKeyspaceProtection.Users, (await migrations.DescribeAsync("etcd")).Protection);
        await new AuthCaller(_cluster.Dial(ann)).Data.PutAsync("ann/key");

        foreach (var client in (KvClient[])[_cluster.Connect(ann), _cluster.Connect(shared), SignIn("ann", "ann-pw")])
        {
            await RefusedAsync<KvPermissionDeniedException>(client.Users.InitializeAsync("ann"), "the role root");
            await RefusedAsync<KvPermissionDeniedException>(client.Users.ExportAsync(), "the role root");
            await RefusedAsync<KvPermissionDeniedException>(client.GetAsync("key").AsTask(), "the role root");
        }
        await RefusedAsync<KvPermissionDeniedException>(SignIn("root", "wrong").Users.ExportAsync(), "wrong name");
        using var scrape = await _cluster.Http(ann)
            .GetAsync(new Uri($"https://{_cluster.Homes[0].Options.HttpAddress}/metrics"));
        Assert.Equal(HttpStatusCode.Forbidden, scrape.StatusCode);

        var byPassword = SignIn("root", "root-pw");
        var node = _cluster.Connect(_cluster.Homes[1].Options.TlsCertificateFile);
        foreach (var client in (KvClient[])[_cluster.Root, node, byPassword])
        {
            Assert.NotEmpty(await client.Users.ExportAsync());
            Assert.NotNull(await client.Keyspace("etcd").GetAsync("ann/key"));
            await client.PutAsync("key", "value");
        }

        await byPassword.Users.InitializeAsync("root");
        Assert.Equal("root", (await _cluster.Root.Users.WhoAmIAsync())?.Name);

        KvClient SignIn(string name, string password) =>
            _cluster.Connect(shared, options => (options.User, options.Password) = (name, password));
    }

    private async Task AnImportThatLocksOutItsCallerIsRefusedAsync(string certificate)
    {
        var root = new Native.EtcdUser { Name = "root", NoPassword = true, Roles = { "root" } };
        var import = new Native.Users.UsersClient(_cluster.Dial(certificate))
            .ImportEtcdAuthAsync(new() { Keyspace = "etcd", Enabled = true, Users = { root } });

        var refusal = await Assert.ThrowsAsync<RpcException>(() => import.ResponseAsync);
        Assert.Contains("would lock out the caller", refusal.Status.Detail, StringComparison.Ordinal);
    }
}
