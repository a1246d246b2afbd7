using System.Net.Security;
using KvStore.Client;

namespace KvStore.Server.Tests.Tls;

/// <summary>A node that accepts only TLS.</summary>
public sealed class SecureNodeTests(NodeWithTls node) : IClassFixture<NodeWithTls>
{
    private string Address => node.Node.Options.ClientAddress;

    private TestAuthority Authority => node.Authority;

    [Theory]
    [InlineData(KvTransport.Session)]
    [InlineData(KvTransport.Unary)]
    public async Task A_client_with_a_certificate_is_served(KvTransport transport)
    {
        var options = Authority.ClientOptions(Authority.MakeClient());
        options.Transport = transport;
        await using var client = await KvClient.ConnectAsync(Address, options);
        await client.PutAsync("a", "1");
        Assert.Equal("1", (await client.GetAsync("a"))!.Value.Value);
    }

    [Fact]
    public async Task Any_other_caller_is_refused_at_once()
    {
        using var stranger = new TestAuthority();
        await RefusedAsync(null, "requires a client certificate");
        await RefusedAsync(stranger.MakeClient(), "does not accept the client's certificate (CN=client)");
        await RefusedAsync(Authority.MakeClient("elsewhere", cluster: "other"),
            "does not accept the client's certificate (CN=elsewhere)");
    }

    [Fact]
    public async Task Who_speaks_plain_text_is_told_what_is_missing()
    {
        var refused =
            await Assert.ThrowsAsync<KvInvalidArgumentException>(() => KvClient.ConnectAsync($"http://{Address}"));
        Assert.Equal($"{Address} is the port for TLS only, and needs certificates", refused.Message);
    }

    [Fact]
    public async Task A_client_does_not_trust_another_authority()
    {
        using var stranger = new TestAuthority();
        var refused =
            await Assert.ThrowsAsync<KvUnavailableException>(
                () => KvClient.ConnectAsync(Address, stranger.ClientOptions(stranger.MakeClient())));
        Assert.Contains("its certificate (CN=node-1) is not accepted: it was issued by an unknown certificate",
            refused.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_client_compares_the_name_that_it_dials()
    {
        var refused = await Assert.ThrowsAsync<KvUnavailableException>(() => KvClient.ConnectAsync(
            $"localhost:{node.Node.Options.ClientPort}", Authority.ClientOptions(Authority.MakeClient())));
        Assert.Contains("(CN=node-1) is not valid for this address", refused.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_clients_chain_needs_its_middle()
    {
        using var middle = new TestAuthority(Authority);
        var certificate = middle.MakeClient();
        await RefusedAsync(certificate, "does not accept the client's certificate (CN=client)");
        middle.AppendTo(certificate);
        await using var client = await KvClient.ConnectAsync(Address, Authority.ClientOptions(certificate));
        Assert.Null(await client.GetAsync("absent"));
    }

    [Fact]
    public async Task Health_and_metrics_need_no_certificate()
    {
        using var http = new HttpClient(new SocketsHttpHandler
        {
            SslOptions = new SslClientAuthenticationOptions
            {
                RemoteCertificateValidationCallback = (_, _, _, _) => true,
            },
        });
        Assert.Equal("ok\n", await http.GetStringAsync(new Uri($"https://{node.Node.Options.HttpAddress}/readyz")));
        Assert.Contains("\nkvstore_certificate_end_seconds 1",
            await http.GetStringAsync(new Uri($"https://{node.Node.Options.HttpAddress}/metrics")),
            StringComparison.Ordinal);
    }

    private async Task RefusedAsync(string? certificate, string why)
    {
        var options = Authority.ClientOptions(certificate);
        // These timeouts are so long that the test fails if the client waits for one of them.
        options.ConnectTimeout = options.Timeout = TimeSpan.FromHours(1);
        await using var client = new KvClient(Address, options);
        foreach (var call in (Func<Task>[])[() => KvClient.ConnectAsync(Address, options),
            async () => await client.GetAsync("a"), async () => await client.PutAsync("a", "1"),
            () => client.CountAsync(KvRange.All), () => client.Cluster.StatusAsync(Address)])
        {
            var refused =
                await Assert.ThrowsAsync<KvPermissionDeniedException>(() => call().WaitAsync(Patiently.Limit));
            Assert.Contains($"{Address} {why}", refused.Message, StringComparison.Ordinal);
        }
    }
}
