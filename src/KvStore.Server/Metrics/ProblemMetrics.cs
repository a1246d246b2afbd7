using System.Diagnostics.Metrics;
using KvStore.Protocol.Problems;
using KvStore.Protocol.V1;
using KvStore.Raft;
using KvStore.Server.Diagnostics;

namespace KvStore.Server.Metrics;

/// <summary>Runs the diagnosis on this node's own report, for the alerts that no plain measurement supports.</summary>
internal static class ProblemMetrics
{
    private static readonly ProblemKind[] Kinds =
    [
        ProblemKind.CutLink, ProblemKind.OneWayLink, ProblemKind.PacketLoss, ProblemKind.SlowLinks,
        ProblemKind.HangingDisk, ProblemKind.SlowDisk, ProblemKind.StarvedCpu, ProblemKind.LongGc,
    ];

    public static void Describe(Meter meter, NodeId self, VitalsMeter vitals) =>
        meter.CreateObservableGauge("kvstore_problem", () => Measure(self, vitals.Read()),
            description: "1 if this node diagnoses the problem on itself or its links, by kind: "
                + $"{string.Join(", ", Kinds.Select(kind => $"`{Problem.NameOf(kind)}`"))}. Investigate if it is 1; "
                + "`kvctl doctor` gives the evidence.");

    private static IEnumerable<Measurement<long>> Measure(NodeId self, NodeVitals vitals)
    {
        var own = new NodeReport(new() { NodeId = self.Value }, new() { Ready = true }) { Vitals = vitals };
        var peers = vitals.Links.Select(link => new NodeReport(new() { NodeId = link.NodeId }, Status: null));
        var found = ClusterProblems.Find(new ClusterReport(new(), [own, .. peers], Ambient.Time.GetUtcNow()));
        return Kinds.Select(kind => new Measurement<long>(found.Exists(problem => problem.Kind == kind) ? 1 : 0,
            new KeyValuePair<string, object?>("kind", Problem.NameOf(kind))));
    }
}
