using KvStore.Client;

namespace KvStore.Cli.Kubernetes;

/// <summary>A client of a Helm release's cluster that authenticates with the administrator's certificate.</summary>
internal sealed class AdminConnection : IAsyncDisposable
{
    private readonly ScratchDirectory _scratch;

    private AdminConnection(ScratchDirectory scratch, KvClient client) => (_scratch, Client) = (scratch, client);

    /// <summary>Connects on first use.</summary>
    public KvClient Client { get; }

    public static async Task<AdminConnection> OpenAsync(KubernetesApi api, HelmRelease release, ReleaseRecord record,
        TimeSpan timeout, CancellationToken cancellationToken)
    {
        var secret = await Secret.ReadAsync(api, release, release.ClientCertificate(ChartUsers.Admin).Secret,
            cancellationToken);
        var scratch = new ScratchDirectory();
        try
        {
            return new AdminConnection(scratch, KvClient.Create(record.Endpoints, new KvClientOptions
            {
                Transport = KvTransport.Unary, Timeout = timeout, ConnectTimeout = timeout,
                AuthorityFile = scratch.Copy(secret, PodCertificate.AuthorityKey),
                CertificateFile = scratch.Copy(secret, PodCertificate.CertificateKey),
                KeyFile = scratch.Copy(secret, PodCertificate.PrivateKey),
            }));
        }
        catch
        {
            scratch.Dispose();
            throw;
        }
    }

    public async ValueTask DisposeAsync()
    {
        await Client.DisposeAsync();
        _scratch.Dispose();
    }
}
