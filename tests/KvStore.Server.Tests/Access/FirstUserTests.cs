using Grpc.Core;
using KvStore.Client;
using KvStore.Protocol.V1;
using KvStore.Server.Configuration;
using static KvStore.Server.Tests.Access.AccountTests;

namespace KvStore.Server.Tests.Access;

/// <summary>Covers how a cluster starts to require authentication, and that it keeps requiring it.</summary>
public sealed class FirstUserTests : IAsyncLifetime
{
    private readonly UserCluster _cluster = new();
    private readonly SingleNode _other = new();

    [Fact]
    public async Task There_is_none_while_a_node_takes_plain_text()
    {
        await _cluster.StartAsync(TlsMode.Optional);
        await RefusedAsync<KvPreconditionFailedException>(_cluster.Root.Users.InitializeAsync("root"),
            "node 2 accepts plain text");
        Assert.Empty(await _cluster.Root.Users.ExportAsync());
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Its_running_client_goes_on_and_an_export_closes_another_cluster_for_good()
    {
        await _cluster.StartAsync(TlsMode.Required);
        var root = _cluster.Root;
        await root.IncrementAsync("n");
        await root.Users.InitializeAsync("root", UserCluster.Password);
        Assert.Equal(2, (await root.IncrementAsync("n")).Value);

        var authority = _cluster.Authority;
        var first = _cluster.Homes[0].Options;
        _other.Options = _other.Options with
        {
            Tls = first.Tls, TlsAuthorityFile = first.TlsAuthorityFile, TlsCertificateFile = first.TlsCertificateFile,
            TlsKeyFile = first.TlsKeyFile,
        };
        await _other.InitializeAsync();
        var options = authority.ClientOptions(authority.MakeClient("stranger"));
        options.Timeout = Patiently.Limit;
        await using var stranger = new KvClient(_other.Options.ClientAddress, options);
        await stranger.Users.ImportAsync(await root.Users.ExportAsync());
        await _other.StopAsync();
        await _other.InitializeAsync();
        await RefusedAsync<KvPermissionDeniedException>(stranger.Users.ListAsync(), "which is not a user");
        (options.User, options.Password) = ("root", UserCluster.Password);
        await using var again = new KvClient(_other.Options.ClientAddress, options);
        Assert.Equal("root", Assert.Single(await again.Users.ListAsync()).Name);

        await _other.StopAsync();
        _other.Options = _other.Options with { Tls = TlsMode.Optional };
        await _other.InitializeAsync();
        await RefusedAsync<KvPermissionDeniedException>(_other.ConnectAsync(), "authentication is required");
    }

    [Fact]
    public async Task A_full_disk_opens_nothing()
    {
        var authority = _cluster.Authority;
        _other.Options = authority.Secure(_other.Options, TlsMode.Required);
        await _other.InitializeAsync();
        await using var root = ClientOf("root");
        await root.Users.InitializeAsync("root");
        await root.Users.AddAsync("idle");
        await _other.StopAsync();
        _other.Options = _other.Options with
        {
            DiskReserveMebibytes = int.MaxValue, UncheckedSetting = nameof(_other.Options.DiskReserveMebibytes),
        };
        await _other.InitializeAsync();
        await using var idle = ClientOf("idle");
        Assert.Null(await root.GetAsync("a"));
        await RefusedAsync<KvPermissionDeniedException>(idle.GetAsync("a").AsTask(), "may not read");
        await RefusedAsync<KvPermissionDeniedException>(idle.Users.GrantAsync("idle", "admin"), "lacks the admin");

        KvClient ClientOf(string name)
        {
            var options = authority.ClientOptions(authority.MakeClient(name));
            options.Timeout = Patiently.Limit;
            return new KvClient(_other.Options.ClientAddress, options);
        }
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_node_that_is_cut_off_ends_sessions_shows_its_status_and_is_recovered_by_its_owner()
    {
        await _cluster.InitializeAsync();
        var root = _cluster.Dial(_cluster.Authority.Make("root-again", "kvstore://test/client/root"), 1);
        using var session = new Kv.KvClient(root).Session();
        await new Users.UsersClient(root).WhoAmIAsync(new WhoAmIRequest());
        await _cluster.Servers[0].DisposeAsync();
        var ended = await Assert.ThrowsAsync<RpcException>(
            () => session.ResponseStream.MoveNext().WaitAsync(Patiently.Limit));
        Assert.Contains("cannot check permissions", ended.Status.Detail, StringComparison.Ordinal);
        var answers = await Task.WhenAll(AnyCall.MakeAsync(root, "Cluster/Status", null),
            AnyCall.MakeAsync(root, "Recovery/TakeOver", null),
            AnyCall.MakeAsync(_cluster.Dial(_cluster.Homes[1].Options.TlsCertificateFile, 1), "Recovery/TakeOver",
                new TakeOverRequest { GroupId = 99, LostNodes = { 1 } }));
        Assert.Equal([StatusCode.OK, StatusCode.PermissionDenied, StatusCode.FailedPrecondition],
            answers.Select(answer => answer.Status));
    }

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        await _other.DisposeAsync();
        await _cluster.DisposeAsync();
    }
}
