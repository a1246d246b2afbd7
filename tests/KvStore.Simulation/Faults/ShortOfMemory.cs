using KvStore.Node.Memory;

namespace KvStore.Simulation.Faults;

/// <summary>A node is under memory pressure until the fault ends or the node restarts.</summary>
internal sealed class ShortOfMemory : IFault
{
    public string Name => "memory";
    public int Weight => 3;

    public Action? Begin(FaultScene scene)
    {
        if (scene.RunningNode() is not { } node) return null;
        var memory = node.Node.Memory;
        memory.Level = MemoryLevel.Tight + scene.Random.Next(3);
        return () => memory.Level = MemoryLevel.Normal;
    }
}
