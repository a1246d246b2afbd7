using KvStore.Bench.Suite.HttpApi;
using KvStore.Client;

namespace KvStore.Bench.Suite.Sharding;

/// <summary>A new cluster with an SDK client, and HTTP connections to all of its nodes.</summary>
internal sealed class ShardedCluster(LocalCluster processes, KvClient client, int nodes) : IAsyncDisposable
{
    public LocalCluster Processes => processes;

    public KvClient Client => client;

    public int Nodes => nodes;

    public HttpStore Http { get; } = new();

    /// <summary>The groups that balancing would create, which gives each node four replicas.</summary>
    public static int GroupsFor(int nodes) => nodes * 4 / 3;

    /// <summary>Starts a cluster whose balancing is off. It places the leaders only on three nodes.</summary>
    /// <param name="options">Further options of <c>kvctl local up</c>.</param>
    public static async Task<ShardedCluster> StartAsync(Workspace workspace, int nodes = 3,
        LeaderPlacement leaders = LeaderPlacement.Spread, params object[] options)
    {
        var processes = LocalCluster.StartWith(workspace, workspace.Options.BasePort,
            new() { ["BalanceNewCluster"] = false, ["DataGroups"] = GroupsFor(nodes) }, ["--nodes", nodes, .. options]);
        try
        {
            if (nodes == 3) processes.PlaceLeaders(leaders);
            return new ShardedCluster(processes, await processes.ConnectAsync(), nodes);
        }
        catch
        {
            processes.Dispose();
            throw;
        }
    }

    public string EndpointOf(int caller) => $"127.0.0.1:{processes.BasePort + caller % nodes}";

    public async ValueTask DisposeAsync()
    {
        Http.Dispose();
        await client.DisposeAsync();
        processes.Dispose();
    }

    /// <summary>Spreads the leaders of the groups that have ranges, where not every node has every group.</summary>
    public async Task SpreadLeadersAsync()
    {
        var map = await client.Cluster.MapAsync();
        var leaders = new Dictionary<int, int>();
        foreach (var group in map.Groups.Where(group => group.Id != 0))
            leaders[(int)group.Id] = group.Replicas.Select(replica => (int)replica.Node)
                .MinBy(node => leaders.Values.Count(leader => leader == node));
        processes.PlaceLeaders(group => leaders[group]);
    }
}
