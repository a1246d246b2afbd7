using Grpc.Core;
using Grpc.Health.V1;
using KvStore.Client;
using KvStore.Protocol;
using KvStore.Protocol.Tls;
using KvStore.Server.Configuration;
using Microsoft.Extensions.Logging.Abstractions;
using HealthClient = Grpc.Health.V1.Health.HealthClient;

namespace KvStore.Server.Tests.Tls;

/// <summary>
/// Tests TLS clients whose settings do not match the node's settings, either from the start or after the node's
/// settings change.
/// </summary>
public sealed class ClientTrustTests : IAsyncLifetime
{
    private readonly SingleNode _node = new();
    private readonly TestAuthority _authority = new();

    [Fact]
    public async Task Who_speaks_TLS_to_a_plain_port_is_told_so()
    {
        await _node.InitializeAsync();
        var refused = await Assert.ThrowsAsync<KvUnavailableException>(() =>
            KvClient.ConnectAsync(_node.Options.ClientAddress, _authority.ClientOptions(_authority.MakeClient())));
        Assert.Contains("the node's Tls setting is off", refused.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_running_call_ends_when_its_authority_is_withdrawn(bool isIntermediate)
    {
        using var old = isIntermediate ? new TestAuthority(_authority) : new TestAuthority();
        using var kept = new TestAuthority(_authority);
        kept.AppendTo(_authority.File);
        var alone = await File.ReadAllTextAsync(_authority.File);
        old.AppendTo(_authority.File);
        _node.Options = kept.Secure(_node.Options, TlsMode.Required) with { TlsAuthorityFile = _authority.File };
        await _node.InitializeAsync();
        var certificate = old.MakeClient();
        using var source = new CredentialSource(new(_authority.File, certificate, TestAuthority.KeyOf(certificate)),
            CredentialUse.Client, _ => null, NullLogger.Instance);
        using var channel = NodeChannel.Open($"https://{_node.Options.ClientAddress}", tls: new ClientTls(source));
        using var call = new HealthClient(channel).Watch(new HealthCheckRequest());
        Assert.True(await call.ResponseStream.MoveNext());

        await File.WriteAllTextAsync(_authority.File, alone);
        _node.Server.Tls!.PollFiles();
        _node.Server.Tls.PollFiles();
        await Assert.ThrowsAsync<RpcException>(async () =>
        {
            while (await call.ResponseStream.MoveNext().WaitAsync(Patiently.Limit)) continue;
        });
    }

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        await _node.DisposeAsync();
        _authority.Dispose();
    }
}
