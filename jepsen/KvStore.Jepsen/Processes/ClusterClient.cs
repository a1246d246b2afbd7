using KvStore.Client;

namespace KvStore.Jepsen.Processes;

/// <summary>A client that switches from plaintext to TLS once all nodes of the cluster accept TLS.</summary>
internal sealed class ClusterClient : IAsyncDisposable
{
    private readonly ProcessCluster? _cluster;
    private readonly KvClient _first;
    private readonly KvClient? _secure;

    /// <param name="cluster">The cluster to connect to.</param>
    /// <param name="addresses">The node addresses, without a scheme.</param>
    /// <param name="options">Creates client options without certificates.</param>
    public ClusterClient(ProcessCluster cluster, IReadOnlyList<string> addresses, Func<KvClientOptions> options)
    {
        _cluster = cluster;
        _first = KvClient.Create(addresses, options());
        if (cluster.Certificates is { } certificates) _secure = KvClient.Create(addresses, certificates.In(options()));
    }

    /// <summary>Wraps the client of a cluster that the runner has not started. Such a client never switches.</summary>
    public ClusterClient(KvClient client) => _first = client;

    public KvClient Current => _cluster is { TakesTls: true } ? _secure! : _first;

    public async ValueTask DisposeAsync()
    {
        await _first.DisposeAsync();
        if (_secure is not null) await _secure.DisposeAsync();
    }
}
