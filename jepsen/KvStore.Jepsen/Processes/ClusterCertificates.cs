using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using KvStore.Client;
using KvStore.Jepsen.Disks;

namespace KvStore.Jepsen.Processes;

/// <summary>
/// Creates and renews a cluster's certificates with kvctl, as an operator would. Nodes are identified by their id.
/// </summary>
internal sealed class ClusterCertificates(string kvctl, string directory)
{
    private const string User = "jepsen", Client = $"client-{User}";
    private static readonly TimeSpan HandshakeTimeout = TimeSpan.FromSeconds(2);

    public string AuthorityFile => Path.Combine(directory, "ca.crt");

    public string CertificateFile(int node) => Path.Combine(directory, $"node-{node}.crt");

    public string KeyFile(int node) => Path.Combine(directory, $"node-{node}.key");

    public async Task CreateAsync(IEnumerable<NodeProcess> nodes)
    {
        await RunAsync("create", "ca");
        await RunAsync("create", "client", User);
        foreach (var node in nodes)
            await RunAsync("create", "node", $"{node.Id}", "--host", node.Ports.Host);
    }

    public Task RenewAsync(int node) => RunAsync("renew", $"node-{node}");

    public Task RenewClientsAsync() => RunAsync("renew", Client);

    /// <summary>Adds the CA and the client certificate to the options, and returns them.</summary>
    public KvClientOptions In(KvClientOptions options)
    {
        options.AuthorityFile = AuthorityFile;
        options.CertificateFile = Path.Combine(directory, $"{Client}.crt");
        options.KeyFile = Path.Combine(directory, $"{Client}.key");
        return options;
    }

    /// <summary>
    /// Returns TLS options that trust only the cluster's CA and download no certificates or revocation lists.
    /// </summary>
    public SslClientAuthenticationOptions Trust() => new()
    {
        AllowTlsResume = false,
        CertificateChainPolicy = new X509ChainPolicy
        {
            RevocationMode = X509RevocationMode.NoCheck, DisableCertificateDownloads = true,
            TrustMode = X509ChainTrustMode.CustomRootTrust,
            CustomTrustStore = { X509CertificateLoader.LoadCertificateFromFile(AuthorityFile) },
        },
    };

    /// <summary>
    /// Returns whether the node completes a handshake with the certificate that is currently in its file.
    /// </summary>
    public async Task<bool> PresentsNewestAsync(NodeProcess node)
    {
        using var newest = X509CertificateLoader.LoadCertificateFromFile(CertificateFile(node.Id));
        using var limit = new CancellationTokenSource(HandshakeTimeout);
        using var connection = new TcpClient();
        var options = Trust();
        options.TargetHost = node.Ports.Host;
        try
        {
            await connection.ConnectAsync(node.Ports.Host, node.Ports.Http, limit.Token);
            await using var stream = new SslStream(connection.GetStream());
            await stream.AuthenticateAsClientAsync(options, limit.Token);
            return newest.Equals(stream.RemoteCertificate);
        }
        catch (Exception e) when (e is SocketException or IOException or AuthenticationException
            or OperationCanceledException)
        {
            return false;
        }
    }

    private Task<string> RunAsync(params string[] words) =>
        Shell.RunAsync(kvctl, ["cert", .. words, "--directory", directory]);
}
