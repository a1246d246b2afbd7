using KvStore.Protocol.V1;
using static KvStore.Protocol.Problems.Phrases;

namespace KvStore.Protocol.Problems;

/// <summary>Finds the addresses at which another node answers than the expected one.</summary>
internal static class IdentityProblems
{
    private const string SeparateData =
        "The clusters share no data, so a key's value depends on the endpoint that a client reaches first.";
    private const string StartAgain = "Then start the nodes that you have changed with an empty data directory, after "
        + "you have exported any keys that they hold.";

    public static IEnumerable<Problem> Find(ClusterReport cluster) =>
        cluster.Nodes.Select(node => TakenAddress(cluster, node))
            .Prepend(DifferentClusters(cluster) ?? RefusingAddresses(cluster) ?? ForeignCallers(cluster))
            .OfType<Problem>().Concat(DisputedAddresses(cluster));

    /// <summary>A client may list the endpoints of a primary, of its standby and of the clusters before it.</summary>
    public static bool IsOtherSite(ClusterReport cluster, NodeReport other) =>
        other.Map is { } map && other.Status!.ClusterId != cluster.ClusterId
        && !cluster.Nodes.Any(node => node.AnsweredBy == other.Status)
        && (Generations.Of(map.Role) <= Generations.Standby || Generations.Of(cluster.Map.Role) <= Generations.Standby
            || LineOf(map).Intersect(LineOf(cluster.Map)).Any());

    private static IEnumerable<string> LineOf(ClusterMap map) => [map.ClusterId, .. map.Role?.PredecessorIds ?? []];

    private static Problem? DifferentClusters(ClusterReport cluster)
    {
        var strangers = cluster.Outsiders
            .Where(other => other.Status is { } status && status.ClusterId != cluster.ClusterId
                && !IsOtherSite(cluster, other)).ToList();
        if (strangers.Count == 0) return null;

        List<NodeReport> all = [.. cluster.Reporting.Concat(strangers).OrderBy(node => node.Node.ClientAddress,
            StringComparer.Ordinal)];
        var clusters = all.GroupBy(node => node.Status!.ClusterId).ToList();
        var (cause, remedy) = CauseOf(all, cluster.Reporting.First(), strangers[0]);
        var members = clusters.Select(each =>
            $"Cluster {ShortId(each.Key)} answers at {List(each.Select(node => node.Node.ClientAddress))}.");
        return new(ProblemKind.DifferentClusters, $"The nodes belong to {clusters.Count} different clusters.")
        {
            IsCritical = true,
            Nodes = [.. cluster.Nodes.Where(IsDisplaced).Select(node => node.Id)],
            Evidence = $"{string.Join(' ', members)} {cause}",
            Effect = all.Exists(node => node.AwaitsAdmission)
                ? "Nodes of different clusters refuse each other, so a node that waits for them serves no calls."
                : SeparateData,
            Remedy = remedy,
            Command = "kvctl doctor",
        };

        bool IsDisplaced(NodeReport node) => node.AnsweredBy is { } other && other.ClusterId != cluster.ClusterId;
    }

    /// <summary>A cluster's id is a hash of its token, and of the ids and peer addresses of its founders.</summary>
    private static (string Cause, string Remedy) CauseOf(List<NodeReport> all, NodeReport own, NodeReport stranger)
    {
        if (all.FindAll(IsAlone).ConvertAll(node => node.Node.ClientAddress) is [_, ..] alone)
            return ($"Without `Founders` or `Join`, a node bootstraps a cluster of its own, as at {List(alone)}.",
                $"Give all initial members the same `Founders`, and every later node `Join`. {StartAgain}");

        var (first, second) = (FoundersOf(own), FoundersOf(stranger));
        if (!first.Intersect(second).Any())
            return ("They are not known to share an initial member.",
                "List only one cluster in the endpoints. If these nodes should form one cluster, compare their `Token` "
                + "and `Founders`.");
        if (first.SequenceEqual(second))
            return ("Their `Founders` are equal, so they were first started with a different `Token`.",
                $"Give all nodes the same `Token`. {StartAgain}");
        string?[] differences = [Difference(own, first, second), Difference(stranger, second, first)];
        return ($"Their `Founders` differ: {string.Join(", and ", differences.OfType<string>())}.",
            $"Give all initial members the same `Founders`. {StartAgain}");

        static string? Difference(NodeReport node, List<string> listed, List<string> other) =>
            listed.Except(other).ToList() is [_, ..] extra ? $"node {node.Id} lists {List(extra)}" : null;
    }

    private static bool IsAlone(NodeReport node) =>
        node is { Map.Nodes.Count: 1, Examination: null or { Founders.Count: <= 1 } };

    private static List<string> FoundersOf(NodeReport node) =>
    [
        .. from founder in node.Examination?.Founders ?? []
           orderby founder.NodeId
           select $"node {founder.NodeId} at {founder.PeerAddress}",
    ];

    /// <summary>
    /// A caller with a password learns only that another cluster answers. A closed cluster expects its successor there.
    /// </summary>
    private static Problem? RefusingAddresses(ClusterReport cluster)
    {
        var refusing = cluster.Nodes.Concat(cluster.Outsiders)
            .Where(node => node.Failure is { } failure && Generations.IsRefusalOfOtherCluster(failure.Detail)).ToList();
        if (refusing.Count == 0 || cluster.Map.Role is { Kind: not ClusterRoleKind.Primary }) return null;
        return new(ProblemKind.DifferentClusters, "The nodes belong to different clusters.")
        {
            IsCritical = true,
            Nodes = [.. refusing.Select(node => node.Id).Where(id => id > 0)],
            Evidence = $"Another cluster than {ShortId(cluster.ClusterId)} answers at "
                + $"{List(refusing.Select(node => node.Node.ClientAddress))}.",
            Effect = SeparateData,
            Remedy = "List only one cluster in the endpoints. If these nodes should form one cluster, compare their "
                + "`Token` and `Founders`.",
            Command = "kvctl doctor",
        };
    }

    /// <summary>The nodes of another cluster dial this one, but are not among the addresses that were asked.</summary>
    private static Problem? ForeignCallers(ClusterReport cluster)
    {
        var refusals = (
            from node in cluster.Reporting
            from peer in node.Examination?.RefusedPeers ?? []
            where peer.IsOfOtherCluster
            select (Node: node, Peer: peer)).ToList();
        if (refusals.Count == 0) return null;

        var callers = refusals.Select(each => each.Peer).DistinctBy(peer => (peer.NodeId, peer.Address)).ToList();
        var refusing = refusals.Select(each => each.Node).DistinctBy(node => node.Id).ToList();
        var names = callers.Select(peer => $"node {peer.NodeId}" + (peer.Address == "" ? "" : $" at {peer.Address}"));
        var absent = cluster.Nodes.Where(node => node.Status is null && callers.Exists(peer => peer.NodeId == node.Id));
        return new(ProblemKind.DifferentClusters, "Nodes of another cluster keep connecting to this one.")
        {
            Nodes = [.. absent.Select(node => node.Id)],
            Evidence = $"The handshakes of {List(names)} are refused by {Named("node", refusing.Select(n => n.Id))}."
                + (refusing.TrueForAll(IsAlone)
                    ? " That node has bootstrapped a cluster of its own, as a node without `Founders` does." : ""),
            Effect = "If these nodes should be members, their cluster lacks this one's nodes, and may not serve calls.",
            Remedy = "Compare `Token` and `Founders` on both sides, or stop the other nodes if they are obsolete.",
            Command = "kvctl doctor --endpoints ALL-NODES",
        };
    }

    private static Problem? TakenAddress(ClusterReport cluster, NodeReport node) =>
        node.AnsweredBy is not { } other || other.ClusterId != cluster.ClusterId ? null
        : WrongAddress(node, $"Node {other.NodeId} answers at {node.Node.ClientAddress}, its advertised address.");

    /// <summary>Client addresses are not part of the cluster id, so a cluster forms although they differ.</summary>
    private static IEnumerable<Problem> DisputedAddresses(ClusterReport cluster) =>
        from node in cluster.Reporting
        where node.AnsweredBy is null
        let own = ConfiguredAddress(node, node.Id)
        let disputing = cluster.Reporting.FirstOrDefault(other => ConfiguredAddress(other, node.Id) is { } address
            && address != own && cluster.Reporting.Any(each => Advertises(each, node.Id, address)))
        where own is not null && disputing is not null
        select WrongAddress(node, $"Its own `Founders` give it the `ClientAddress` {own}, but those of node "
            + $"{disputing.Id} give it {ConfiguredAddress(disputing, node.Id)}, which clients are told.");

    private static string? ConfiguredAddress(NodeReport node, ulong founder) =>
        node.Examination?.Founders.FirstOrDefault(each => each.NodeId == founder)?.ClientAddress;

    private static bool Advertises(NodeReport node, ulong id, string address) =>
        node.Map?.Nodes.Any(each => each.NodeId == id && each.ClientAddress == address) == true;

    private static Problem WrongAddress(NodeReport node, string evidence) =>
        new(ProblemKind.WrongAddress, $"The client address of node {node.Id} is wrong.")
        {
            Nodes = [node.Id],
            Evidence = evidence,
            Effect = "Clients may not reach the node, so their calls to it are forwarded or fail.",
            Remedy = "Correct its `ClientAddress` in the settings of all nodes, and restart the changed ones in turn.",
            Command = "kvctl node list",
        };
}
