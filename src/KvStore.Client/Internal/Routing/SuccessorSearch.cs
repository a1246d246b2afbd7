using Grpc.Core;
using KvStore.Client.Internal.Transport;
using KvStore.Protocol.V1;

namespace KvStore.Client.Internal.Routing;

/// <summary>
/// Finds out whether a client's endpoint leads to a promoted standby of its cluster. It dials again, because an open
/// connection keeps leading to the old cluster after a DNS record or a load balancer has changed.
/// </summary>
/// <param name="open">Opens a connection whose requests carry the cluster id that the function returns.</param>
/// <param name="account">The client's account, whose token the successor does not accept, or null.</param>
internal sealed class SuccessorSearch(Func<string, Func<string>, NodeConnection> open, SignInCredentials? account)
{
    private static readonly TimeSpan AskTimeout = TimeSpan.FromSeconds(2);

    /// <summary>Returns the map of the successor, or null if no endpoint leads to one.</summary>
    public async Task<ClusterMap?> FindAsync(string clusterId, string[] endpoints)
    {
        var asked = endpoints.Select(address => AskAsync(clusterId, address)).ToList();
        while (asked.Count > 0)
        {
            var ended = await Task.WhenAny(asked).ConfigureAwait(false);
            if (await ended.ConfigureAwait(false) is { } map) return map;
            asked.Remove(ended);
        }
        return null;
    }

    private async Task<ClusterMap?> AskAsync(string clusterId, string address)
    {
        var wanted = clusterId;
        var connection = open(address, () => wanted);
        try
        {
            if (await TryGetMapAsync().ConfigureAwait(false) is not null
                || connection.Reachability.Successor is not { } successor)
                return null;
            wanted = successor;
            if (account?.Authorization is { } token) account.Forget(token);
            var map = await TryGetMapAsync().ConfigureAwait(false);
            return map?.Role?.PredecessorIds.Contains(clusterId) == true ? map : null;
        }
        finally
        {
            connection.Close();
        }

        async Task<ClusterMap?> TryGetMapAsync()
        {
            try
            {
                return await connection.Cluster.GetMapAsync(new GetMapRequest(), deadline: DateTime.UtcNow + AskTimeout)
                    .ResponseAsync.ConfigureAwait(false);
            }
            catch (Exception e) when (e is RpcException or ObjectDisposedException)
            {
                // A refusal is the expected answer of a successor. Other failures are reported by the ordinary refresh.
                return null;
            }
        }
    }
}
