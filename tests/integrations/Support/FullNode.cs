using KvStore.Client;
using KvStore.Server;
using KvStore.Testing;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.Integrations.Tests.Support;

/// <summary>
/// Runs a cluster's only node with the largest disk reserve, 1 TiB, until it is disposed. The node refuses all
/// writes unless its disk has hundreds of gibibytes free.
/// </summary>
internal sealed class FullNode(KvTestNode node, KvStoreServer full) : IAsyncDisposable
{
    public static async Task<FullNode> StartAsync(KvTestCluster cluster)
    {
        var node = cluster.Nodes.Single();
        await node.KillAsync();
        var full =
            new KvStoreServer(node.Options with { DiskReserveMebibytes = 1 << 20 }, NullLoggerFactory.Instance);
        await full.StartAsync(CancellationToken.None);
        await cluster.Client.ExistsAsync("the node serves reads");
        return new(node, full);
    }

    public async ValueTask DisposeAsync()
    {
        await full.DisposeAsync();
        await node.RestartAsync();
    }
}
