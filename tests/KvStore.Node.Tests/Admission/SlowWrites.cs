using KvStore.Node.Admission;

namespace KvStore.Node.Tests.Admission;

internal static class SlowWrites
{
    /// <summary>
    /// Simulated nodes do not measure write latency, so this method reports fast writes and then slow writes.
    /// </summary>
    public static void Report(VirtualCluster cluster)
    {
        foreach (var node in cluster.Nodes)
            for (var write = 0; write < BaselineLatency.BlockWrites; write++) Report(node,
                TimeSpan.FromMilliseconds(1));
        cluster.RunFor(2 * BackgroundAdmission.Window);
        cluster.IterationEnded = (node, _) => Report(node, TimeSpan.FromHours(1));
    }

    private static void Report(VirtualNode node, TimeSpan latency) =>
        node.Node.Admission.ObserveWrites(latency, bytes: 1, node.Clock.Now);
}
