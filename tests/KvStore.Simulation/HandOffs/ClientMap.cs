using System.Text;
using KvStore.Simulation.Running;
using KvStore.Simulation.World;
using KvStore.StateMachine;
using KvStore.StateMachine.Placement;

namespace KvStore.Simulation.HandOffs;

/// <summary>
/// One client's routes. While ranges move, the client keeps its map until a call fails, and then sometimes asks a
/// random node, whose map may be stale too. Otherwise it uses the newest map of any node.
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
