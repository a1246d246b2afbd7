using KvStore.Raft;
using KvStore.Simulation.World;
using KvStore.StateMachine.Placement;

namespace KvStore.Simulation.Running;

/// <summary>
/// Cuts the power of nodes while a new cluster raises its version to the minimum. One node stays down until the others
/// have applied the raise, if they form a quorum.
/// </summary>
internal sealed class RaiseFaults(SimulationRun run)
{
    private const int NodesToSpareOne = 3;
    private const int DelayMicrosecondsMax = 60_000;

    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(30);

    private readonly VirtualRandom _random = VirtualRandom.Stream(run.Seed, "raise");

    public void Run()
    {
        var cluster = run.Cluster;
        cluster.RunUntil(() => cluster.Nodes.All(node => node.Node.RunsReplica(GroupId.Meta)), Limit);
        if (cluster.Nodes.Count >= NodesToSpareOne) run.Machines.CutPower(_random.Pick(cluster.Nodes));

        cluster.RunUntil(() => cluster.Up.Any(node => node.Node.Map is not null), Limit);
        cluster.RunFor(TimeSpan.FromMicroseconds(_random.Next(DelayMicrosecondsMax)));
        foreach (var node in cluster.Up.Where(_ => _random.Chance(50)).ToList())
        {
            run.Machines.CutPower(node);
            run.Machines.Start(node);
        }

        new Recovery(run).Wait(
            () => cluster.Up.All(node => node.Node.Map?.ClusterVersion == ClusterVersions.Minimum),
            () => "a quorum does not raise the cluster version");
        foreach (var node in cluster.Nodes) run.Machines.Start(node);
    }
}
