using System.Net.Security;
using KvStore.Client;
using KvStore.Server.Configuration;

namespace KvStore.Server.Tests.Tls;

public sealed class OptionalTlsTests : IAsyncLifetime
{
    private readonly SingleNode _node = new();
    private readonly TestAuthority _authority = new();

    [Fact]
    public async Task One_port_takes_both_kinds_and_plain_connections_are_counted()
    {
        await using var secure =
            await KvClient.ConnectAsync(_node.Options.ClientAddress, _authority.ClientOptions(_authority.MakeClient()));
        await secure.PutAsync("a", "1");
        Assert.Contains("port=\"client\"} 0\n", await MetricsAsync("https"), StringComparison.Ordinal);
        await using var plain = await KvClient.ConnectAsync(_node.Options.ClientAddress);
        Assert.Equal("1", (await plain.GetAsync("a"))?.ValueText);
        var metrics = await MetricsAsync("http");
        Assert.Contains("kvstore_plain_connections_total{port=\"client\"} 1\n", metrics, StringComparison.Ordinal);
        Assert.Contains("kvstore_plain_connections_total{port=\"http\"} 1\n", metrics, StringComparison.Ordinal);
    }

    public Task InitializeAsync()
    {
        _node.Options = _authority.Secure(_node.Options, TlsMode.Optional);
        return _node.InitializeAsync();
    }

    public async Task DisposeAsync()
    {
        await _node.DisposeAsync();
        _authority.Dispose();
    }

    private async Task<string> MetricsAsync(string scheme)
    {
        using var http = new HttpClient(new SocketsHttpHandler
        {
            SslOptions = new SslClientAuthenticationOptions
            {
                RemoteCertificateValidationCallback = (_, _, _, _) => true,
            },
        });
        return await http.GetStringAsync(new Uri($"{scheme}://{_node.Options.HttpAddress}/metrics"));
    }
}
