using KvStore.Protocol.V1;
using static KvStore.Protocol.Problems.Phrases;

namespace KvStore.Protocol.Problems;

/// <summary>Explains why a node's report is missing or incomplete.</summary>
internal static class PresenceProblems
{
    private const string LessRedundancy = "Its groups have one replica less, so they tolerate fewer further failures.";

    public static Problem? Find(ClusterReport cluster, NodeReport node)
    {
        if (node.Failure is not { } failure) return null;
        // Before a cluster has formed, the id of an endpoint that does not respond is unknown.
        var name = node.Id == 0 ? $"The node at {failure.Address}" : $"Node {node.Id}";
        var request = $"The request to {failure.Address} failed, because {failure.Detail.TrimEnd('.')}.";
        var events = node.Id == 0 ? "kvctl events" : $"kvctl events --node {node.Id}";
        Problem problem = cluster.PresenceOf(node) switch
        {
            NodePresence.Reporting => new(ProblemKind.NoReport, $"{name} has reported its status, but no metrics.")
            {
                Evidence = request, Effect = "Its disk, CPU and links could not be checked.",
                Remedy = "Ask again with a longer timeout.", Command = "kvctl doctor --timeout 60s",
            },
            NodePresence.Running => new(ProblemKind.NoReport, $"{name} runs, but has not reported.")
            {
                Evidence = request + (cluster.Hearing(node).ToList() is [_, ..] hearing
                    ? $" Its messages arrive at {Named("node", hearing)}." : ""),
                Effect = "The node could not be checked, and clients here may not reach it either.",
                Remedy = "Check the path to its client address, and ask again with a longer timeout.",
                Command = "kvctl doctor --timeout 60s",
            },
            _ when node.Node.State == NodeState.Expected => new(ProblemKind.NodeNotJoined, $"{name} has not joined.")
            {
                Evidence = "It was added to the cluster, but its process has never connected.",
                Effect = "It holds no replicas.", Remedy = $"Start it, or run `kvctl node remove {node.Id}`.",
                Command = "kvctl node list",
            },
            NodePresence.Frozen => new(ProblemKind.NodeFrozen, $"{name} keeps its connections open, but is silent.")
            {
                Evidence = $"{request} The connections of {Named("node", cluster.ConnectedTo(node))} to it are open, "
                    + "but no node receives its messages.",
                Effect = LessRedundancy,
                Remedy = "Check whether its process is stopped or swapped out, or whether a proxy in front of it "
                    + "hangs. Restart the node if it does not resume.",
                Command = events,
            },
            NodePresence.Down => new(ProblemKind.NodeDown, $"{name} is down.")
            {
                Evidence = $"Connections to {failure.Address} are refused, and no responding node is connected to it.",
                Effect = LessRedundancy, Remedy = StartRemedy(node), Command = events,
            },
            _ => new(ProblemKind.NodeUnreachable, $"{name} cannot be reached. It may be down, frozen or cut off.")
            {
                Evidence = $"{request} No responding node receives its messages.", Effect = LessRedundancy,
                Remedy = $"Check its machine and its network. {StartRemedy(node)}", Command = events,
            },
        };
        return problem with { Nodes = node.Id == 0 ? [] : [node.Id] };
    }

    private static string StartRemedy(NodeReport node) => node.Node.State == NodeState.Lost
        ? $"It was declared lost. Run `kvctl node replace {node.Id}` or `kvctl node remove {node.Id}`."
        : "Read the end of its log, and start it again."
            + (node.Id == 0 ? "" : $" If its disk is lost, run `kvctl node replace {node.Id}`.");
}
