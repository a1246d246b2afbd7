using KvStore.Client;

namespace KvStore.Cli.Membership;

/// <summary>A node and its status, shown as one row of a listing.</summary>
/// <param name="Node">The node's entry in the cluster map.</param>
/// <param name="Status">The status that the node reported, or null if it reported none.</param>
internal sealed record NodeState(KvNode Node, KvNodeStatus? Status)
{
    public bool Serves => Status is { Ready: true };

    /// <summary>
    /// The permission error with which the node rejected the status request. Null if the node returned its status or
    /// did not answer.
    /// </summary>
    public KvPermissionDeniedException? Denial { get; init; }

    public object?[] Row => Status is null
        ? [Node.Id, Node.ClientAddress, Denial?.Message ?? "no answer", null, null, null, null, null, null, null, null]
        :
        [
            Node.Id, Node.ClientAddress,
            Serves ? "ready" : Status.NotReadyReason.Length > 0 ? Status.NotReadyReason : "not ready",
            Status.Replicas.Count(r => r.Role == "leader"), Status.Replicas.Count,
            Status.Replicas.Aggregate(0UL, (sum, r) => sum + r.Keys), Status.WalBytes, (long)Status.Uptime.TotalSeconds,
            Status.Version, Status.NewestClusterVersion, Status.RuntimeVersion,
        ];
}

internal static class NodeStates
{
    public static readonly TimeSpan AskTimeout = TimeSpan.FromSeconds(2);

    /// <summary>
    /// Returns the cluster map with the leaders filled in. A node knows only the leaders of its own groups, so the
    /// other nodes are queried if a leader is missing and the user has the permission.
    /// </summary>
    public static async Task<KvClusterMap> MapAsync(KvClient client, CancellationToken cancellationToken)
    {
        var map = await client.Cluster.MapAsync(cancellationToken);
        return map.Groups.All(group => group.Leader != 0) ? map
            : WithLeaders(map, await AskEachAsync(client, map, cancellationToken));
    }

    /// <summary>Returns the node with this id, or without an id all nodes that have a data directory.</summary>
    /// <exception cref="CommandException">There is no such node.</exception>
    public static List<KvNode> Choose(KvClusterMap map, ulong? only) =>
        map.Nodes.Where(node => only is null
            ? node.State is not (KvNodeState.Expected or KvNodeState.Lost) : node.Id == only).ToList()
            is [_, ..] nodes ? nodes : throw new CommandException(ExitCode.NotFound, $"there is no node {only}");

    public static KvClusterMap WithLeaders(KvClusterMap map, IReadOnlyList<NodeState> states) => map with
    {
        Groups =
        [
            .. map.Groups.Select(group => states.SelectMany(state => state.Status?.Replicas ?? [])
                .Where(replica => replica.Group == group.Id && replica.Leader != 0 && replica.Term > group.Term)
                .MaxBy(replica => replica.Term) is { } newer
                ? group with { Leader = newer.Leader, Term = newer.Term } : group),
        ],
    };

    /// <summary>Queries the status of all nodes in the map concurrently.</summary>
    /// <exception cref="KvPermissionDeniedException">
    /// Every node that answered refused the caller. A refusal by only some nodes, whose list of users may be out of
    /// date, appears in their rows.
    /// </exception>
    public static async Task<NodeState[]> AskAsync(KvClient client, KvClusterMap map,
        CancellationToken cancellationToken)
    {
        var states = await AskEachAsync(client, map, cancellationToken);
        return states.All(state => state.Status is null) && states.FirstOrDefault(state => state.Denial is not null)
            is { Denial: { } denial } ? throw denial : states;
    }

    /// <summary>Queries one node's status. The status is null if the node does not answer within 2 s.</summary>
    /// <exception cref="KvPermissionDeniedException">The node refused the caller.</exception>
    public static async Task<NodeState> AskAsync(KvClient client, KvNode node, CancellationToken cancellationToken)
    {
        var state = await AskOneAsync(client, node, cancellationToken);
        return state.Denial is { } denial ? throw denial : state;
    }

    /// <summary>Queries all nodes concurrently. A node that refuses the caller gets a state without a status.</summary>
    public static Task<NodeState[]> AskEachAsync(KvClient client, KvClusterMap map,
        CancellationToken cancellationToken) =>
        Task.WhenAll(map.Nodes.Select(node => AskOneAsync(client, node, cancellationToken)));

    private static async Task<NodeState> AskOneAsync(KvClient client, KvNode node, CancellationToken cancellationToken)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        limit.ExpireAfter(AskTimeout);
        try
        {
            return new NodeState(node,
                await client.Cluster.StatusAsync(node.ClientAddress, limit.Token));
        }
        catch (Exception e) when (e is KvException
            || (e is OperationCanceledException && !cancellationToken.IsCancellationRequested))
        {
            return new NodeState(node, null) { Denial = e as KvPermissionDeniedException };
        }
    }
}
