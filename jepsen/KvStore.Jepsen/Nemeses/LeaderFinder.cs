using System.Collections.Concurrent;
using KvStore.Client;
using KvStore.Jepsen.Processes;

namespace KvStore.Jepsen.Nemeses;

/// <summary>
/// Finds the leader of each group by querying the nodes directly, bypassing the proxies. Nodes are numbered from 0.
/// </summary>
internal sealed class LeaderFinder(ProcessCluster cluster) : IAsyncDisposable
{
    private static readonly TimeSpan AskTimeout = TimeSpan.FromSeconds(1);
    private readonly ClusterClient _client = new(cluster, [.. cluster.Nodes.Select(DirectAddress)], () => new());

    /// <summary>The largest number of groups that had a leader in any query so far.</summary>
    public int GroupsSeen { get; private set; }

    /// <summary>Returns the leader of each group. Groups without a leader are omitted.</summary>
    public async Task<SortedDictionary<ulong, int>> AskAsync()
    {
        var claims = new ConcurrentBag<(ulong Group, ulong Term, int Node)>();
        await Task.WhenAll(cluster.Nodes.Select((_, n) => AskAsync(n, claims)));
        var leaders =
            new SortedDictionary<ulong, int>(
                claims.GroupBy(c => c.Group).ToDictionary(g => g.Key, g => g.MaxBy(c => c.Term).Node));
        GroupsSeen = Math.Max(GroupsSeen, leaders.Count);
        return leaders;
    }

    /// <summary>Returns the node that leads the most groups, or a random node if no group has a leader.</summary>
    public async Task<int> MostLeadingAsync(Random random)
    {
        var leaders = await AskAsync();
        return leaders.Count == 0
            ? random.Next(cluster.Nodes.Count)
            : leaders.Values.GroupBy(n => n).OrderByDescending(g => g.Count()).ThenBy(g => g.Key).First().Key;
    }

    /// <summary>Returns the status of a node, or null if the node does not respond.</summary>
    public async Task<KvNodeStatus?> StatusAsync(int node, TimeSpan timeout)
    {
        if (!cluster.Nodes[node].IsRunning || cluster.Nodes[node].IsPaused) return null;
        using var limit = new CancellationTokenSource(timeout);
        try
        {
            return await _client.Current.Cluster.StatusAsync(DirectAddress(cluster.Nodes[node]), limit.Token);
        }
        catch (Exception e) when (e is KvException or OperationCanceledException)
        {
            return null;
        }
    }

    public ValueTask DisposeAsync() => _client.DisposeAsync();

    private static string DirectAddress(NodeProcess node) => $"{node.Ports.Host}:{node.Ports.ClientListen}";

    private async Task AskAsync(int node, ConcurrentBag<(ulong Group, ulong Term, int Node)> claims)
    {
        if (await StatusAsync(node, AskTimeout) is not { } status) return;
        foreach (var replica in status.Replicas)
            if (replica.Role == "leader") claims.Add((replica.Group, replica.Term, node));
    }
}
