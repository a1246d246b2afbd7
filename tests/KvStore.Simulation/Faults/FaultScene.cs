using KvStore.Raft;
using KvStore.Simulation.Running;
using KvStore.Simulation.World;

namespace KvStore.Simulation.Faults;

/// <summary>
/// The context of one fault. Each fault has its own random stream, so that omitting one fault does not change the
/// behaviour of the others.
/// </summary>
internal sealed class FaultScene(SimulationRun run, VirtualRandom random, TimeSpan time)
{
    /// <summary>The no-op that an instantaneous fault returns as the action that ends it.</summary>
    public static readonly Action Over = static () => { };

    public SimulationRun Run => run;
    public VirtualCluster Cluster => run.Cluster;
    public VirtualRandom Random => random;

    /// <summary>The planned duration of the fault.</summary>
    public TimeSpan Time => time;

    public VirtualNode AnyNode() => random.Pick(run.Cluster.Nodes);

    /// <summary>
    /// Picks a running node, or returns null if there is none. Half of the time, it prefers the leader of a random
    /// group.
    /// </summary>
    public VirtualNode? RunningNode()
    {
        var up = run.Cluster.Nodes.Where(node => node.IsUp).ToList();
        if (up.Count == 0) return null;
        return random.Chance(50) && Leader() is { } leader ? leader : random.Pick(up);
    }

    /// <summary>The region of <see cref="RunningNode"/>; null in a cluster without regions.</summary>
    public string? RunningRegion() => RunningNode() is { } node ? run.Cluster.Network.Regions?.RegionOf(node.Id) : null;

    /// <summary>Returns the leader of a random group, or null if that group has no leader.</summary>
    public VirtualNode? Leader()
    {
        var group = new GroupId((ulong)random.Next(run.Groups));
        return run.Cluster.LeaderOf(group);
    }

    /// <summary>
    /// Whether a fault may stop another node now. The answer is always yes if a majority would keep running, and
    /// occasionally yes otherwise.
    /// </summary>
    public bool MayTakeDown()
    {
        var down = run.Cluster.Nodes.Count(node => !node.IsUp || node.IsFrozen);
        return down < run.Cluster.Nodes.Count && (down < run.Cluster.Nodes.Count / 2 || random.Chance(10));
    }
}
