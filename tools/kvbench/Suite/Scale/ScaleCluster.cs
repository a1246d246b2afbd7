using KvStore.Client;

namespace KvStore.Bench.Suite.Scale;

/// <summary>A new cluster of three nodes, with a client and an empty keyspace that can be split at any key.</summary>
internal sealed class ScaleCluster(LocalCluster processes, KvClient client) : IAsyncDisposable
{
    public const string KeyspaceName = "scale";

    public LocalCluster Processes => processes;

    public KvCluster Admin => client.Cluster;

    public KvKeyspace Keyspace { get; } = client.Keyspace(KeyspaceName);

    /// <param name="workspace">Where the nodes store their data.</param>
    /// <param name="settings">Server settings by name.</param>
    public static async Task<ScaleCluster> StartAsync(Workspace workspace, Dictionary<string, object> settings)
    {
        var processes =
            LocalCluster.Start(workspace, workspace.Checkout, workspace.Options.BasePort, settings: settings);
        try
        {
            processes.Kvctl("keyspace", "create", KeyspaceName).Run();
            return new ScaleCluster(processes, await processes.ConnectAsync());
        }
        catch
        {
            processes.Dispose();
            throw;
        }
    }

    public Task<IReadOnlyList<KvRangeStatus>> ListRangesAsync(CancellationToken cancellationToken) =>
        Admin.ListRangesAsync(KeyspaceName, cancellationToken);

    public async ValueTask DisposeAsync()
    {
        await client.DisposeAsync();
        processes.Dispose();
    }
}
