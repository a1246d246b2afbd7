using KvStore.Simulation.World;

namespace KvStore.Simulation.Faults;

/// <summary>Lets a process run for only 30 ms in every 330 ms, as a CPU quota or a greedy neighbour does.</summary>
internal sealed class StarvedNode : IFault
{
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(300), Period = TimeSpan.FromMilliseconds(330);

    public string Name => "starve";

    public int Weight => 6;

    /// <summary>Starves the node, and returns the action that ends this.</summary>
    public static Action Starve(VirtualCluster cluster, VirtualNode node)
    {
        var isOver = false;
        Repeat();
        return () => isOver = true;

        void Repeat()
        {
            if (isOver || !node.IsUp) return;
            node.Freeze(Pause);
            cluster.Clock.After(Period, Repeat);
        }
    }

    public Action? Begin(FaultScene scene) => scene.RunningNode() is { } node ? Starve(scene.Cluster, node) : null;
}
