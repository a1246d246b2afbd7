using KvStore.Client;

namespace KvStore.Jepsen.Processes;

/// <summary>A client that changes from plain text to TLS when all nodes of its cluster take that.</summary>
internal sealed class ClusterClient : IAsyncDisposable
{
    private readonly ProcessCluster _cluster;
    private readonly KvClient _plain;
    private readonly KvClient? _secure;

    /// <param name="cluster">Whose client it is.</param>
    /// <param name="addresses">Without a scheme.</param>
    /// <param name="options">Makes options without certificates.</param>
    public ClusterClient(ProcessCluster cluster, IReadOnlyList<string> addresses, Func<KvClientOptions> options)
    {
        _cluster = cluster;
        _plain = KvClient.Create(addresses, options());
        if (cluster.Certificates is { } certificates) _secure = KvClient.Create(addresses, certificates.In(options()));
    }

    public KvClient Current => _cluster.TakesTls ? _secure! : _plain;

    public async ValueTask DisposeAsync()
    {
        await _plain.DisposeAsync().ConfigureAwait(false);
        if (_secure is not null) await _secure.DisposeAsync().ConfigureAwait(false);
    }
}
