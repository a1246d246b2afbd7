using KvStore.Cli.Membership;
using KvStore.Client;

namespace KvStore.Cli.Recovery;

/// <summary>The status reports of the nodes that survived a loss of quorum.</summary>
/// <param name="Map">The newest cluster map that any survivor has. A node that was down may have an older one.</param>
/// <param name="Statuses">The status of each node that responds.</param>
/// <param name="HeldRanges">The ranges that each node has applied. A node that cannot list them has no entry.</param>
internal sealed record Survivors(KvClusterMap Map, IReadOnlyCollection<KvNodeStatus> Statuses,
    IReadOnlyDictionary<ulong, IReadOnlyList<KvRangePlace>> HeldRanges)
{
    /// <exception cref="CommandException">A lost node responds, or another node does not.</exception>
    public static async Task<Survivors> AskAsync(KvClient client, IReadOnlyCollection<ulong> lost,
        CancellationToken cancellationToken)
    {
        var map = await client.Cluster.MapAsync(cancellationToken);
        var (survivors, states) = await AskAsync(client, map, cancellationToken);
        // Query the nodes again if a survivor has a newer map, because that map may list different nodes.
        if (survivors.Map.Revision > map.Revision)
            (survivors, states) = await AskAsync(client, survivors.Map, cancellationToken);
        foreach (var node in lost)
            if (survivors.Map.Nodes.All(known => known.Id != node))
                throw new CommandException(ExitCode.NotFound, $"there is no node {node}");
        foreach (var state in states.Where(state => state.Node.State != KvNodeState.Expected)) Validate(state, lost);
        return survivors;
    }

    private static async Task<(Survivors Survivors, NodeState[] States)> AskAsync(KvClient client, KvClusterMap map,
        CancellationToken cancellationToken)
    {
        var states = await NodeStates.AskAsync(client, map, cancellationToken);
        var held = new Dictionary<ulong, IReadOnlyList<KvRangePlace>>();
        foreach (var (node, status) in states)
        {
            // Only a node with a running replica of the meta group has a map.
            if (status?.Replicas.Any(replica => replica is { Group: 0, StoppedReason: "", AppliedIndex: > 0 }) != true)
                continue;
            var (own, ranges) = await client.Cluster.InspectSurvivorAsync(node.ClientAddress, cancellationToken);
            if (own.Revision > map.Revision) map = own;
            held[node.Id] = ranges;
        }
        return (new Survivors(map, [.. states.Select(state => state.Status).OfType<KvNodeStatus>()], held), states);
    }

    private static void Validate(NodeState state, IReadOnlyCollection<ulong> lost)
    {
        var (node, status) = state;
        // Reject a node that was declared lost but still responds, unless it has no replicas. A node without replicas
        // may have been wiped and be waiting for its replacement.
        if (lost.Contains(node.Id) && status is { Replicas.Count: > 0 })
        {
            var stopped = status.Replicas.FirstOrDefault(replica => replica.StoppedReason != "");
            var remedy = stopped is null ? "remove it from --lost"
                : $"its replica of group {stopped.Group} has stopped, so stop the node for good if that group has no "
                    + "quorum, or else remove it from --lost";
            throw new CommandException(ExitCode.Error,
                $"node {node.Id} is alive at {node.ClientAddress}; {remedy}. Nothing has changed");
        }

        if (!lost.Contains(node.Id) && status is null)
            throw new CommandException(ExitCode.Unavailable,
                $"node {node.Id} does not respond at {node.ClientAddress}; start it, or add it to --lost. Nothing "
                + "has changed");
    }
}
