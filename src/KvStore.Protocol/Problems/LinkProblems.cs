using KvStore.Protocol.V1;
using static KvStore.Protocol.Problems.Phrases;

namespace KvStore.Protocol.Problems;

/// <summary>Finds the faults of the links between nodes that are known to run.</summary>
internal static class LinkProblems
{
    /// <summary>A cut link also causes retransmissions, but for at most three seconds until it is closed.</summary>
    private const int LossySecondsMin = 5;
    private const double LossMin = 0.02;

    /// <summary>By then both ends have noticed a cut, so it does not appear to affect one direction only.</summary>
    private const int MissedPingsMin = 4;

    /// <summary>How long a started node may need to hear its peers.</summary>
    private const ulong ConnectMs = 5_000;

    private const string NetworkEvents = "kvctl events --kind network";

    public static IEnumerable<Problem> Find(ClusterReport cluster)
    {
        var running = cluster.Nodes.Where(node => cluster.Runs(node) && !node.AwaitsAdmission).ToList();
        var isolated = running
            .Where(node => running.Count > 2 && running.TrueForAll(other => other.Id == node.Id || IsCut(node, other)))
            .Select(node => node.Id).ToList();
        foreach (var node in isolated)
            yield return new(ProblemKind.CutLink, $"Node {node} is cut off from all other nodes.")
            {
                Nodes = [node], Evidence = "It runs, but exchanges no messages with any other node.",
                Effect = "It cannot serve writes or linearizable reads, and its groups have one replica less.",
                Remedy = $"Check its firewall, and the routes to {AddressOf(cluster.Find(node)!)}. Its "
                    + "log shows whether certificates are refused.",
                Command = $"{NetworkEvents} --node {node}",
            };
        running.RemoveAll(node => isolated.Contains(node.Id));
        foreach (var first in running)
            foreach (var second in running.Where(node => node.Id > first.Id))
                if (Between(first, second) is { } problem) yield return problem with { Nodes = [first.Id, second.Id] };
    }

    public static LinkCondition ConditionOf(NodeReport from, NodeReport to) => Arrives(from, to) switch
    {
        true => IsLossy(from.LinkTo(to.Id)) ? LinkCondition.Lossy : LinkCondition.Up,
        false when RelayOf(from, to) != 0 || (WouldSend(from) && WouldSend(to)) => LinkCondition.Cut,
        _ => LinkCondition.Unknown,
    };

    /// <summary>The node through which the two nodes provably reach each other, or 0.</summary>
    public static ulong RelayOf(NodeReport first, NodeReport second) =>
        ((PeerLinkVitals?[])[first.LinkTo(second.Id), second.LinkTo(first.Id)])
        .FirstOrDefault(link => link is { RelayNode: > 0, IsReachedByOthers: true })?.RelayNode ?? 0;

    /// <summary>Whether messages arrive on the direct link, or null if that is unknown.</summary>
    private static bool? Arrives(NodeReport from, NodeReport to)
    {
        if (to.LinkTo(from.Id) is { } incoming) return incoming.IsHeard ? true : HasFailed(incoming) ? false : null;
        if (from.LinkTo(to.Id) is { } outgoing)
            return outgoing is { HearsUs: true } ? true
                : HasFailed(outgoing) && (outgoing.HasHearsUs || outgoing.IsHeard) ? false : null;
        // A node lists its links only once it has a map.
        return null;
    }

    private static bool HasFailed(PeerLinkVitals link) => link.MissedPings >= MissedPingsMin;

    /// <summary>Whether a direction of the link is cut, and the other one is not known to work.</summary>
    private static bool IsCut(NodeReport first, NodeReport second) =>
        (ConditionOf(first, second), ConditionOf(second, first))
            is (LinkCondition.Cut, LinkCondition.Cut or LinkCondition.Unknown)
            or (LinkCondition.Unknown, LinkCondition.Cut);

    /// <summary>
    /// A ping and its answer take both directions, so any cut makes both ends miss their answers. If only one end
    /// does, then the fault is too new to be classified, or the other node has just resumed after a pause.
    /// </summary>
    private static bool HasFailedAtBothEnds(NodeReport first, NodeReport second) =>
        ((PeerLinkVitals?[])[first.LinkTo(second.Id), second.LinkTo(first.Id)]).OfType<PeerLinkVitals>().All(HasFailed);

    /// <summary>Whether the node's silence on a link cannot be due to the node itself.</summary>
    private static bool WouldSend(NodeReport node) => node is { Status: { } status, Failure: null, IsLate: false }
        && status.UptimeMs >= ConnectMs && !SpeedProblems.Stalls(node);

    private static bool IsLossy(PeerLinkVitals? link) =>
        link is { LossySeconds: >= LossySecondsMin } && link.LostSegments >= LossMin * link.SentSegments;

    private static Problem? Between(NodeReport first, NodeReport second) =>
        (ConditionOf(first, second), ConditionOf(second, first)) switch
        {
            (LinkCondition.Cut, _) or (_, LinkCondition.Cut) when !HasFailedAtBothEnds(first, second) => null,
            (LinkCondition.Cut, LinkCondition.Up or LinkCondition.Lossy) =>
                IsProvablyOneWay(first, second) ? OneWay(first, second) : null,
            (LinkCondition.Up or LinkCondition.Lossy, LinkCondition.Cut) =>
                IsProvablyOneWay(second, first) ? OneWay(second, first) : null,
            (LinkCondition.Cut, _) or (_, LinkCondition.Cut) => Cut(first, second),
            (LinkCondition.Lossy, _) or (_, LinkCondition.Lossy) => PacketLoss(first, second),
            _ => null,
        };

    /// <summary>A repaired link returns one direction at a time.</summary>
    private static bool IsProvablyOneWay(NodeReport from, NodeReport to) =>
        from.LinkTo(to.Id) is not { IsNewlyHeard: true };

    private static Problem Cut(NodeReport first, NodeReport second) =>
        new(ProblemKind.CutLink, $"The link between nodes {first.Id} and {second.Id} is cut.")
        {
            IsCritical = RelayOf(first, second) == 0,
            Evidence = "Both nodes run, but their pings on the direct link are not answered.",
            Effect = EffectOfCut(first, second),
            Remedy = $"Check the firewalls and routes between {AddressOf(first)} and {AddressOf(second)} "
                + "in both directions. Check the MTU if small packets pass. The nodes' logs show whether certificates "
                + "are refused.",
            Command = NetworkEvents,
        };

    private static Problem OneWay(NodeReport from, NodeReport to) =>
        new(ProblemKind.OneWayLink, $"The link from node {from.Id} to node {to.Id} is cut in that direction only.")
        {
            IsCritical = RelayOf(from, to) == 0,
            Evidence = $"Node {from.Id} receives the messages of node {to.Id}, but its own do not arrive there.",
            Effect = EffectOfCut(from, to),
            Remedy = $"Check that node {from.Id} can connect to {AddressOf(to)}. Its log gives the error. "
                + "If it connects, check the MTU.",
            Command = NetworkEvents,
        };

    /// <summary>The address is unknown while no node has a map.</summary>
    private static string AddressOf(NodeReport node) =>
        node.Node.PeerAddress is { Length: > 0 } address ? address : $"the `PeerAddress` of node {node.Id}";

    private static string EffectOfCut(NodeReport first, NodeReport second) =>
        RelayOf(first, second) is > 0 and var relay
            ? $"Node {relay} relays their traffic, so calls succeed with a higher latency while that node runs."
            : "No node relays their traffic, so calls that need both nodes fail.";

    private static Problem PacketLoss(NodeReport first, NodeReport second) =>
        new(ProblemKind.PacketLoss, $"The link between nodes {first.Id} and {second.Id} loses packets.")
        {
            Evidence = string.Join(' ',
                from pair in ((NodeReport From, NodeReport To)[])[(first, second), (second, first)]
                let link = pair.From.LinkTo(pair.To.Id)
                where IsLossy(link)
                select $"In the last 30 s, node {pair.From.Id} had to retransmit {Number(link.LostSegments)} of "
                    + $"{Number(link.SentSegments)} TCP segments to node {pair.To.Id}."),
            Effect = "A lost packet can delay replication and forwarded calls by 200 ms or more.",
            Remedy = "Check the error counters and the load of the interfaces and switches between these nodes.",
            Command = "kvctl slow",
        };
}
