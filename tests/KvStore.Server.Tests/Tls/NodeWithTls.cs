using KvStore.Client;
using KvStore.Server.Configuration;

namespace KvStore.Server.Tests.Tls;

/// <summary>A node that accepts only TLS, and its clients.</summary>
public sealed class NodeWithTls : IAsyncLifetime
{
    public SingleNode Node { get; } = new();

    public TestAuthority Authority { get; } = new();

    /// <summary>Connects with the password if one is given, and otherwise with a certificate.</summary>
    public Task<KvClient> ConnectAsync(string user, KvTransport transport = KvTransport.Session,
        string? password = null)
    {
        var options = Authority.ClientOptions(password is null ? Authority.MakeClient(user) : null);
        if (password is not null) (options.User, options.Password) = (user, password);
        (options.Transport, options.LoggerFactory) = (transport, Node.Loggers);
        options.Timeout = options.ConnectTimeout = Patiently.Limit;
        return KvClient.ConnectAsync(Node.Options.ClientAddress, options);
    }

    public Task InitializeAsync()
    {
        Node.Options = Authority.Secure(Node.Options, TlsMode.Required);
        return Node.InitializeAsync();
    }

    public async Task DisposeAsync()
    {
        await Node.DisposeAsync();
        Authority.Dispose();
    }
}
