using System.Text;
using KvStore.Simulation.Running;
using KvStore.Simulation.World;
using KvStore.StateMachine;
using KvStore.StateMachine.Placement;

namespace KvStore.Simulation.HandOffs;

/// <summary>
/// One client's cached cluster map. In a run that moves ranges, the client keeps its map until a call fails, and then
/// sometimes fetches the map of a random node, which may be stale too. In all other runs, the client uses the newest
/// map of any node.
/// </summary>
internal sealed class ClientMap(SimulationRun run, int client)
{
    private readonly VirtualRandom _random = VirtualRandom.Stream(run.Seed, $"map of client {client}");
    private ClusterMap? _map;

    public RangeDescriptor? RangeOf(string key) => run.Options.MovesRanges
        ? (_map ??= run.NewestMap())?.Resolve(KeyspaceId.Default, Encoding.UTF8.GetBytes(key)) : run.RangeOf(key);

    public void CallFailed()
    {
        if (run.Options.MovesRanges && _random.Chance(70)
            && _random.Pick(run.Cluster.Nodes) is { IsUp: true, Node.Map: { } map } && map.Revision > _map?.Revision)
            _map = map;
    }
}
