namespace KvStore.Simulation.Faults;

/// <summary>
/// Cuts the power of all machines in one region at once. In half of the cases, the fault picks the region of a group's
/// leader.
/// </summary>
internal sealed class RegionLoss : IFault
{
    public string Name => "region-loss";
    public int Weight => 8;

    public Action? Begin(FaultScene scene)
    {
        if (!scene.MayTakeDown() || scene.RunningRegion() is not { } region) return null;
        var lost = scene.Cluster.NodesIn(region).Where(node => node.IsUp).ToArray();
        foreach (var node in lost) scene.Run.Machines.CutPower(node);
        return () =>
        {
            foreach (var node in lost) scene.Run.Machines.Start(node);
        };
    }
}
