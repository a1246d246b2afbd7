namespace KvStore.Simulation.Faults;

/// <summary>One region is cut off from the others, while its nodes still reach each other.</summary>
internal sealed class RegionIsolation : IFault
{
    public string Name => "region-isolation";
    public int Weight => 8;

    public Action? Begin(FaultScene scene) =>
        scene.RunningRegion() is { } region ? scene.Cluster.IsolateRegion(region) : null;
}
