using KvStore.Protocol.V1;
using static KvStore.Protocol.Problems.Phrases;

namespace KvStore.Protocol.Problems;

/// <summary>
/// Finds why a node is slow. A starved CPU lengthens garbage collections, and both lengthen syncs, so a later cause in
/// this order is named only if it clearly exceeds what the earlier ones explain.
/// </summary>
internal static class SpeedProblems
{
    private const ulong HangingUs = 5_000_000, SlowSyncUs = 50_000, StarvedUs = 50_000;
    private const ulong GcTotalUs = 3_000_000, GcLongUs = 250_000;

    /// <summary>
    /// A node that waits for a CPU at most moments is starved at much shorter delays. Below this delay, it waits no
    /// longer than for the time slice of another program on a busy machine.
    /// </summary>
    private const ulong MostlyWaitingUs = 5_000;

    private const double MostMoments = 0.5;

    /// <summary>The pauses of a starved node last up to about this many times its mean scheduling delay.</summary>
    private const int DelaysPerPause = 4;

    public static IEnumerable<Problem> Find(ClusterReport cluster, NodeReport node) =>
        ((Problem?[])[Disk(cluster, node), Cpu(cluster, node), Collections(node), Links(node)]).OfType<Problem>()
        .Select(problem => problem with { Nodes = [node.Id] });

    /// <summary>Whether the node's own pauses may keep it from sending messages in time.</summary>
    public static bool Stalls(NodeReport node) =>
        PendingSyncUs(node) >= HangingUs || (node.Vitals is { } vitals && (IsStarved(vitals) || HasLongGc(vitals)));

    private static bool IsStarved(NodeVitals vitals) =>
        vitals.Ailment == NodeAilment.Starved || vitals.SchedulingDelayUs >= StarvedUs;

    /// <summary>
    /// A node declares itself starved only if most of its peers are faster, so a lone node and equally starved nodes
    /// never do. Such short pauses do not delay pings enough to count as <see cref="Stalls"/>.
    /// </summary>
    private static bool MostlyWaits(NodeVitals vitals) =>
        vitals is { StoppedFraction: >= MostMoments, SchedulingDelayUs: >= MostlyWaitingUs };

    private static bool HasLongGc(NodeVitals vitals) => vitals is { GcPauseUs: >= GcTotalUs, GcPauseMaxUs: >= GcLongUs }
        && (!IsStarved(vitals) || vitals.GcPauseUs * 2 > vitals.GcWindowUs);

    private static ulong PendingSyncUs(NodeReport node) => node.Vitals?.PendingSyncUs ?? 0;

    private static Problem? Disk(ClusterReport cluster, NodeReport node)
    {
        const string Remedy = "Check the device with `iostat -x` and `dmesg`, and look for other programs that use it.";
        if (PendingSyncUs(node) is >= HangingUs and var pending)
            return new(ProblemKind.HangingDisk, $"The disk of node {node.Id} hangs.")
            {
                IsCritical = Leads(node) > 0,
                Evidence = $"A sync of its log has been running for {Microseconds(pending)}.",
                Effect = $"It stores no writes, so its groups have one replica less. {Leadership(node)}",
                Remedy = Remedy, Command = "kvctl slow",
            };
        if (node.Vitals is not { } vitals) return null;
        if ((vitals.SyncUs < SlowSyncUs && vitals.Ailment != NodeAilment.SlowDisk)
            || vitals.SyncUs <= DelaysPerPause * vitals.SchedulingDelayUs
            || (HasLongGc(vitals) && vitals.SyncUs <= 2 * vitals.GcPauseMaxUs))
            return null;
        return new(ProblemKind.SlowDisk, $"The disk of node {node.Id} is slow.")
        {
            Evidence = $"A sync of its log typically takes {Microseconds(vitals.SyncUs)}"
                + ComparedWith(cluster, node, other => other.HasSyncUs ? other.SyncUs : null),
            Effect = $"Writes are slow in the groups that it leads, or that need it for a quorum. {Leadership(node)}",
            Remedy = Remedy, Command = "kvctl slow",
        };
    }

    private static Problem? Cpu(ClusterReport cluster, NodeReport node) =>
        node.Vitals is not { } vitals || !(IsStarved(vitals) || MostlyWaits(vitals)) ? null
        : new(ProblemKind.StarvedCpu, $"Node {node.Id} gets too little CPU time.")
        {
            Evidence = $"Apart from garbage collections, work typically waits {Microseconds(vitals.SchedulingDelayUs)} "
                + $"for a CPU{ComparedWith(cluster, node, other => other.SchedulingDelayUs)}",
            Effect = $"All calls that involve it are slow. {Leadership(node)}",
            Remedy = "Check its own load, its CPU quota, other programs on its machine, steal time and swapping.",
            Command = $"kvctl events --kind stall --node {node.Id}",
        };

    private static Problem? Collections(NodeReport node) => node.Vitals is not { } vitals || !HasLongGc(vitals) ? null
        : new(ProblemKind.LongGc, $"Garbage collections keep pausing node {node.Id}.")
        {
            Evidence = $"They have stopped its process for {Microseconds(vitals.GcPauseUs)} of the last "
                + $"{Microseconds(vitals.GcWindowUs)}.",
            Effect = "All its calls wait during a pause, and a long pause causes elections.",
            Remedy = "Look for clients that read or write much data at once, or raise the node's memory limit.",
            Command = "kvctl top --once --sort bytes",
        };

    /// <summary>A node that stalls also answers pings late, and a relay lengthens round trips too.</summary>
    private static Problem? Links(NodeReport node) =>
        node.Vitals?.Ailment != NodeAilment.SlowLinks || Stalls(node)
        || node.Vitals.Links.Any(link => link.RelayNode > 0) ? null
        : new(ProblemKind.SlowLinks, $"The links of node {node.Id} are slow.")
        {
            Evidence = "Its round trips are much longer than those between the other nodes: "
                + List(node.Status!.RoundTripMicroseconds.OrderBy(peer => peer.Key)
                    .Select(peer => $"{Microseconds(peer.Value)} to node {peer.Key}")) + ".",
            Effect = $"Calls that cross these links are slow. {Leadership(node)}",
            Remedy = "If it is far from the other nodes, give it another Region. Otherwise, check whether its network "
                + "interface is saturated or faulty.",
            Command = "kvctl slow",
        };

    /// <summary>Completes a sentence with the best value of the other nodes.</summary>
    private static string ComparedWith(ClusterReport cluster, NodeReport node, Func<NodeVitals, ulong?> measure) =>
        cluster.Nodes.Where(other => other.Id != node.Id && other.Vitals is not null)
            .Min(other => measure(other.Vitals!)) is { } best
            ? $", compared with {Microseconds(best)} on the fastest other node." : ".";

    private static int Leads(NodeReport node) => node.Status!.Replicas.Count(replica => replica.Role == "leader");

    private static string Leadership(NodeReport node) => Leads(node) switch
    {
        0 => "It leads no group now.",
        1 => "It leads 1 group.",
        var count => $"It leads {count} groups.",
    };
}
