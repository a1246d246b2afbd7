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
    /// Picks a running node, which leads a group in half of the cases. Returns null if no node is running.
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
    /// Whether another node may be stopped now. A minority may always be down, and occasionally more.
    /// </summary>
    public bool MayTakeDown()
    {
        var down = run.Cluster.Nodes.Count(node => !node.IsUp || node.IsFrozen);
        return down < run.Cluster.Nodes.Count && (down < run.Cluster.Nodes.Count / 2 || random.Chance(10));
    }
}
