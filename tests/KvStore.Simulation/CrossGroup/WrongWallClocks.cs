using KvStore.Simulation.Running;
using KvStore.Simulation.World;

namespace KvStore.Simulation.CrossGroup;

/// <summary>
/// Skews the wall clock of each machine by up to three seconds, and makes one clock jump each second.
/// </summary>
internal static class WrongWallClocks
{
    private static readonly TimeSpan ErrorMax = TimeSpan.FromSeconds(3);

    public static async Task RunAsync(SimulationRun run)
    {
        var random = VirtualRandom.Stream(run.Seed, "wall clocks");
        foreach (var node in run.Cluster.Nodes) node.WallClockError = random.Between(-ErrorMax, ErrorMax);
        while (!run.IsOver && !run.IsHalted)
        {
            await run.Cluster.DelayAsync(TimeSpan.FromSeconds(1));
            random.Pick(run.Cluster.Nodes).WallClockError = random.Between(-ErrorMax, ErrorMax);
        }
    }
}
