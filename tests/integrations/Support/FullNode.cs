using KvStore.Client;
using KvStore.Server;
using KvStore.Testing;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.Integrations.Tests.Support;

/// <summary>
/// Simulates a full disk until disposed, by restarting a cluster's only node with the maximum disk reserve of 1 TiB.
/// The node then refuses all writes, unless its disk has hundreds of gibibytes free.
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
