using System.Security.Cryptography.X509Certificates;
using Grpc.Core;
using KvStore.Client;
using KvStore.Client.Users;
using KvStore.Protocol.V1;
using KvStore.Server.Access;
using KvStore.Server.Accounts;
using KvStore.Server.Tests.Access;
using KvStore.Server.Tests.Http;
using KvStore.Server.Tests.Issuers;
using static KvStore.Server.Tests.Access.AccountTests;

namespace KvStore.Server.Tests.Tls;

public sealed class RevocationTests(HttpCluster nodes) : IClassFixture<HttpCluster>
{
    private UserCluster Cluster => nodes.Users;

    private KvRevocations Revocations => nodes.Sdk.Users.Revocations;

    [Fact]
    public async Task Every_node_closes_and_refuses_the_connections_of_a_client_certificate()
    {
        var stolen = await Cluster.AddAsync("app", UserCluster.On("app/"));
        await RevokeWhileConnectedAsync(stolen);
        Cluster.Log.Await("(CN=app) has been revoked");
        Assert.Contains(await Revocations.ListAsync(), key => key is { Name: "app", IsNode: false });
        Assert.Equal(StatusCode.OK, await StatusOfAsync(Cluster.Authority.Make("new", "kvstore://test/client/app")));

        await Revocations.RemoveAsync(Read(stolen));
        await Patiently.UntilAsync(async () => await StatusOfAsync(stolen) == StatusCode.OK, "it is accepted again");
    }

    [Fact]
    public async Task A_node_key_is_revoked_only_when_the_quorum_no_longer_needs_it()
    {
        var file = Cluster.Homes[1].Options.TlsCertificateFile;
        var stolen = Cluster.Authority.Write("stolen.crt", await File.ReadAllTextAsync(file));
        File.Copy(TestAuthority.KeyOf(file), TestAuthority.KeyOf(stolen));
        await RefusedAsync<KvPreconditionFailedException>(Revocations.AddAsync(Read(stolen)), "node 2 still uses");

        Cluster.Authority.MakeNode(2);
        for (var check = 0; check < 2; check++) Cluster.Servers[1].Tls!.PollFiles();
        await RevokeWhileConnectedAsync(stolen);
        // Adding a role needs both nodes, so it shows that they have reconnected after the revocation.
        await nodes.Sdk.Roles.AddAsync("afterwards");
    }

    [Theory]
    [InlineData(2, null, true)]
    [InlineData(2, "renewed", false)]
    [InlineData(3, null, false)]
    public void A_node_that_does_not_respond_is_assumed_to_use_its_key(ulong node, string? presented, bool uses) =>
        Assert.Equal(uses,
            CertificateRevocations.MayUse(new(node), presented, new() { KeyHash = "old", Name = "2", IsNode = true }));

    [Fact]
    public async Task The_last_administrator_and_the_authority_cannot_be_revoked()
    {
        var own = Cluster.Authority.Make("own", "kvstore://test/client/root");
        await RefusedAsync<KvPreconditionFailedException>(
            Cluster.Connect(own).Users.Revocations.AddAsync(Read(own)), "lock out the caller");
        await RefusedAsync<KvPreconditionFailedException>(
            Cluster.Connect(Cluster.Homes[0].Options.TlsCertificateFile).Users.Revocations.AddAsync(Read(own)),
            "the last administrator");
        await RefusedAsync<KvInvalidArgumentException>(Revocations.AddAsync(Read(Cluster.Authority.File)), "a CA");
        await Revocations.AddAsync(Read(own));
    }

    [Fact]
    public async Task A_removed_node_has_no_permissions_and_vouches_for_nobody()
    {
        var home = Cluster.Homes[1];
        var id = await nodes.Sdk.Cluster.AddNodeAsync(home.SpareAddress, home.OtherSpareAddress);
        var certificate = Cluster.Authority.MakeNode(id);
        var node = Cluster.Dial(certificate);
        Metadata asRoot = new() { { "kvstore-forwarded", "1" }, { CallerAuthenticator.Header, "1,root,127.0.0.1,0" } };
        Assert.Equal(StatusCode.OK, (await AnyCall.MakeAsync(node, "Users/List", null, asRoot)).Status);
        await Cluster.AddAsync("roleless");
        Assert.Null(await FrameRefusalAsync(certificate, "root"));
        Assert.Equal(ErrorCode.PermissionDenied, (await FrameRefusalAsync(certificate, "roleless"))?.Code);
        Assert.Equal(ErrorCode.Unauthenticated, (await FrameRefusalAsync(null, "root"))?.Code);
        using var session = await OpenSessionAsync(node);

        await nodes.Sdk.Cluster.RemoveNodeAsync(id);
        var ended = await Assert.ThrowsAsync<RpcException>(
            () => session.ResponseStream.MoveNext().WaitAsync(Patiently.Limit));
        Assert.Contains("was removed from the cluster", ended.Status.Detail, StringComparison.Ordinal);
        Assert.Equal(ErrorCode.Unauthenticated, (await AnyCall.MakeAsync(node, "Users/List", null)).Code);
        Assert.Equal(ErrorCode.Unavailable, (await AnyCall.MakeAsync(node, "Users/List", null, asRoot)).Code);
        Assert.Equal(ErrorReason.NodeRemoved, (await FrameRefusalAsync(certificate, "root"))?.Reason);

        // Sends a get as a forwarded call, and returns the error, or null if the node admitted the caller. A NotLeader
        // error also shows that the caller was admitted.
        async Task<Error?> FrameRefusalAsync(string? peer, string user)
        {
            var get = new GetRequest { Key = Google.Protobuf.ByteString.CopyFromUtf8("a") };
            var reply = await Pipeline.FrameCall.MakeAsync(Cluster.Servers[0], peer, user, "Get", get);
            return Error.Parser.ParseFrom(reply.Error) is var error && reply.Status != 0
                && error.Code != ErrorCode.NotLeader ? error : null;
        }
    }

    [Fact]
    public async Task Issuers_and_revocations_survive_a_restore_and_a_restart()
    {
        var issuer = new TestIssuer("https://saved.test");
        var stolen = await Cluster.AddAsync("saved", UserCluster.On("saved/"));
        await nodes.Sdk.Users.Issuers.TrustAsync(IssuerTests.Fixed("saved", issuer));
        await nodes.Sdk.Users.Issuers.GrantAsync("saved", IssuerTests.RuleOf("saved"));
        await Revocations.AddAsync(Read(stolen));

        var (other, first) = (new SingleNode(), Cluster.Homes[0].Options);
        other.Options = other.Options with
        {
            Tls = first.Tls, TlsAuthorityFile = first.TlsAuthorityFile, TlsCertificateFile = first.TlsCertificateFile,
            TlsKeyFile = first.TlsKeyFile,
        };
        try
        {
            await other.InitializeAsync();
            await using var restorer = ClientOf(Cluster.Authority.MakeClient("restorer"));
            await restorer.Users.ImportAsync(await nodes.Sdk.Users.ExportAsync());
            await using var app = ClientOf(null, _ => new(issuer.Sign("app")));
            var lease = await app.Leases.GrantAsync(TimeSpan.FromHours(1));
            await other.StopAsync();
            await other.InitializeAsync();
            await app.Leases.KeepAliveAsync(lease.Id);
            await lease.DisposeAsync();
            Assert.NotNull(other.Server.Tls!.Revoked.Refusal(Read(stolen)));
        }
        finally
        {
            await other.DisposeAsync();
        }

        KvClient ClientOf(string? certificate, Func<CancellationToken, ValueTask<string>>? token = null)
        {
            var options = Cluster.Authority.ClientOptions(certificate);
            (options.Timeout, options.TokenProvider) = (Patiently.Limit, token);
            return new KvClient(other.Options.ClientAddress, options);
        }
    }

    private static X509Certificate2 Read(string file) => X509CertificateLoader.LoadCertificateFromFile(file);

    /// <summary>
    /// Opens a session stream and waits for the response to one request, which shows that the node has accepted the
    /// caller. The returned stream is idle.
    /// </summary>
    private static async Task<AsyncDuplexStreamingCall<SessionRequest, SessionResponse>> OpenSessionAsync(
        CallInvoker node)
    {
        var session = new Kv.KvClient(node).Session();
        await session.RequestStream.WriteAsync(
            new SessionRequest { Batches = { new Batch { Operations = { new Operation { Get = new() } } } } });
        Assert.True(await session.ResponseStream.MoveNext());
        return session;
    }

    private async Task RevokeWhileConnectedAsync(string certificate)
    {
        using var one = await OpenSessionAsync(Cluster.Dial(certificate, 0));
        using var two = await OpenSessionAsync(Cluster.Dial(certificate, 1));
        await Revocations.AddAsync(Read(certificate));
        foreach (var (node, session) in new[] { one, two }.Index())
        {
            await Assert.ThrowsAsync<RpcException>(() => session.ResponseStream.MoveNext().WaitAsync(Patiently.Limit));
            Assert.NotEqual(StatusCode.OK, await StatusOfAsync(certificate, node));
        }
    }

    private async Task<StatusCode> StatusOfAsync(string certificate, int node = 0) =>
        (await AnyCall.MakeAsync(Cluster.Dial(certificate, node), "Cluster/GetMap", null)).Status;
}
