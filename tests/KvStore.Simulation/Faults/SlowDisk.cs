using KvStore.Simulation.World;

namespace KvStore.Simulation.Faults;

/// <summary>Makes every sync of a node's write-ahead log take 200 or 900 ms.</summary>
internal sealed class SlowDisk : IFault
{
    public string Name => "slow-disk";

    public int Weight => 6;

    /// <summary>Slows the disk of the node's current process, and returns the action that ends this.</summary>
    public static Action Slow(VirtualNode node, int milliseconds)
    {
        var workers = node.Workers;
        workers.SyncDelay = TimeSpan.FromMilliseconds(milliseconds);
        return () => workers.SyncDelay = TimeSpan.Zero;
    }

    public Action? Begin(FaultScene scene) =>
        scene.RunningNode() is { } node ? Slow(node, scene.Random.Chance(50) ? 200 : 900) : null;
}
