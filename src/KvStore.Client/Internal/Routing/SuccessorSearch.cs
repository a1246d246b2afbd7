using System.Collections.Concurrent;
using Grpc.Core;
using KvStore.Client.Internal.Transport;
using KvStore.Protocol;
using KvStore.Protocol.V1;

namespace KvStore.Client.Internal.Routing;

/// <summary>
/// Finds out whether a client's endpoints lead to a cluster that it should use instead of its own: a promoted standby
/// or, if its own cluster is a standby, an open one. It dials again, because an open connection keeps leading to the
/// old cluster after a DNS record or a load balancer has changed. Thread-safe.
/// </summary>
/// <param name="seeds">The addresses that the application gave.</param>
/// <param name="open">Opens a connection whose requests carry a cluster id and a generation.</param>
/// <param name="account">The client's account, whose token the successor does not accept, or null.</param>
internal sealed class SuccessorSearch(string[] seeds, Func<string, Func<string>, Func<int?>, NodeConnection> open,
    SignInCredentials? account)
{
    private static readonly TimeSpan AskTimeout = TimeSpan.FromSeconds(2);

    /// <summary>The cluster for which each endpoint has answered, perhaps under another name than its node's.</summary>
    private readonly ConcurrentDictionary<string, string> _clusterAt = [];
    /// <summary>The endpoints that, when last asked, led to an open cluster that is unrelated to this one.</summary>
    private readonly ConcurrentDictionary<(string Address, string ClusterId), bool> _isUnrelated = [];
    private volatile bool _hasSeenOtherSite;

    /// <summary>Whether there are several endpoints, and one of them has answered for another cluster.</summary>
    public bool HasSeenOtherSite => _hasSeenOtherSite;

    public void MarkOwn(string address, string clusterId) => _clusterAt[address] = clusterId;

    /// <summary>Whether a search has found an open cluster that neither precedes nor succeeds this one.</summary>
    public bool HasFoundUnrelated(string clusterId) =>
        seeds.Any(seed => _isUnrelated.GetValueOrDefault((seed, clusterId)));

    /// <summary>Whether the client signs in with a password, whose token no other cluster accepts.</summary>
    public bool UsesPassword => account is { Tokens: null };

    /// <summary>Opens a connection whose requests name no cluster. The caller closes it.</summary>
    public NodeConnection OpenToAnyCluster(string address) => open(address, static () => "", static () => null);

    /// <summary>Returns the endpoints that may belong to another site than a cluster and its nodes.</summary>
    public string[] Outside(string clusterId, IEnumerable<NodeDescriptor> nodes) => seeds.Length == 1 ? []
        : [.. seeds.Except(nodes.Select(node => node.ClientAddress))
            .Where(seed => _clusterAt.GetValueOrDefault(seed) != clusterId)];

    /// <summary>Returns the map of the successor, or null if none of the endpoints leads to one.</summary>
    public async Task<ClusterMap?> FindAsync(string clusterId, int generation, string[] endpoints)
    {
        var asked = endpoints.Select(address => AskAsync(clusterId, generation, address)).ToList();
        while (asked.Count > 0)
        {
            var ended = await Task.WhenAny(asked).ConfigureAwait(false);
            if (await ended.ConfigureAwait(false) is { } map)
            {
                _clusterAt.Clear();
                return map;
            }
            asked.Remove(ended);
        }
        return null;
    }

    private async Task<ClusterMap?> AskAsync(string clusterId, int generation, string address)
    {
        var wanted = clusterId;
        var connection = open(address, () => wanted, () => generation == Generations.Trial ? null : generation);
        _isUnrelated.TryRemove((address, clusterId), out _);
        try
        {
            var map = await TryGetMapAsync().ConfigureAwait(false);
            if (map is not null) MarkOwn(address, clusterId);
            if (connection.Reachability.IsOtherCluster && seeds.Length > 1) _hasSeenOtherSite = true;
            if (connection.Reachability.Successor is { } successor)
            {
                wanted = successor;
                if (account?.Authorization is { } token) account.Forget(token);
                map = await TryGetMapAsync().ConfigureAwait(false);
            }
            return map is not null && Succeeds(map, clusterId, generation) ? map : null;
        }
        finally
        {
            connection.Close();
        }

        async Task<ClusterMap?> TryGetMapAsync()
        {
            try
            {
                return await connection.Cluster.GetMapAsync(new GetMapRequest(), deadline: Ambient.UtcNow + AskTimeout)
                    .ResponseAsync.ConfigureAwait(false);
            }
            catch (Exception e) when (e is RpcException or ObjectDisposedException)
            {
                // A refusal is the expected answer of a successor. Other failures are reported by the ordinary refresh.
                if (IsOfUnrelatedCluster(e)) _isUnrelated[(address, clusterId)] = true;
                return null;
            }
        }

        bool IsOfUnrelatedCluster(Exception failure) => generation > Generations.Standby
            && failure is RpcException refusal && connection.Reachability is { IsOtherCluster: true, Successor: null }
            && Generations.IsRefusalOfOtherCluster(refusal.Status.Detail);
    }

    /// <summary>
    /// Whether a map describes a cluster that takes over from the given one. It has the same id if the site was wiped
    /// and promoted again. A standby that is promoted remains the same cluster.
    /// </summary>
    public static bool Succeeds(ClusterMap map, string clusterId, int generation) =>
        Generations.Of(map.Role) > generation && (generation == Generations.Standby
            ? map.ClusterId != clusterId : map.Role?.PredecessorIds.Contains(clusterId) == true);
}
