namespace KvStore.Simulation.Faults;

/// <summary>Cuts one node off from all other nodes. Half of the time, the fault prefers a group's leader.</summary>
internal sealed class IsolateNode : IFault
{
    public string Name => "isolate";
    public int Weight => 6;

    public Action? Begin(FaultScene scene)
    {
        if (scene.RunningNode() is not { } node) return null;
        var cuts = new Cuts(scene.Cluster.Network);
        foreach (var other in scene.Cluster.Nodes) cuts.Both(node.Id, other.Id);
        return cuts.Mend;
    }
}
