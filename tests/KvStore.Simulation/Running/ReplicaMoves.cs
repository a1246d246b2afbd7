using KvStore.Node.Calls;
using KvStore.Raft;
using KvStore.Simulation.World;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Simulation.Running;

/// <summary>
/// Requests random replica moves while faults are injected, in addition to the moves that the cluster makes by itself.
/// It runs only in clusters with spare nodes. Every move must finish after the faults.
/// </summary>
internal sealed class ReplicaMoves(SimulationRun run)
{
    private static readonly TimeSpan PauseMax = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan AnswerTime = TimeSpan.FromSeconds(5);

    private readonly VirtualRandom _random = VirtualRandom.Stream(run.Seed, "replica moves");

    public void Start() => Later();

    private void Later() => run.Cluster.Clock.After(_random.Between(TimeSpan.FromMilliseconds(50), PauseMax), () =>
    {
        if (run.IsOver || run.IsHalted) return;
        Change();
        Later();
    });

    private void Change()
    {
        var up = run.Cluster.Nodes.Where(node => node.IsUp && !node.IsFrozen && node.Node.Map is not null).ToList();
        if (up.Count == 0) return;
        var asked = _random.Pick(up);
        var change = Pick(asked.Node.Map!);
        run.Cluster.Trace.Line(() => $"node {asked.Id} is asked for {change}");
        asked.Node.Writes.Propose(
            GroupId.Meta, new GroupCommand { ChangeClusterMap = change }, asked.Clock.Now + AnswerTime,
            CallRetry.UntilAnswered, (_, result, error) =>
        {
            if (error is null && result.Flag) run.Count("changes of the map");
        });
    }

    /// <summary>
    /// Picks a random change of the cluster map without checking that it is possible. Impossible changes are refused
    /// when they are applied.
    /// </summary>
    private ChangeClusterMap Pick(ClusterMap map)
    {
        var node = _random.Pick(map.Nodes);
        var meta = map.Find(GroupId.Meta)!;
        return _random.Next(100) switch
        {
            < 70 => new ChangeClusterMap { MoveReplica = Move(map) },
            < 76 => new ChangeClusterMap { SetNodeState = new SetNodeState { NodeId = node.Id.Value,
                State = (uint)NodeState.Draining } },
            < 88 => new ChangeClusterMap { SetNodeState = new SetNodeState { NodeId = node.Id.Value } },
            // Always pick three voters for the meta group, because a fault may destroy one voter permanently.
            < 94 => new ChangeClusterMap { PickVoters = new PickVoters { Voters = { meta.Replicas.Select(
                replica => replica.Id.Value).OrderBy(_ => _random.Next()).Take(3) } } },
            _ => new ChangeClusterMap { TakeMoveBack = TakeBack(map) },
        };
    }

    private MoveReplica Move(ClusterMap map)
    {
        var group = GroupOf(map);
        var free = map.Nodes.Where(node => group.Replicas.All(replica => replica.Node != node.Id)).ToList();
        var to = free.Count == 0 || _random.Chance(10) ? _random.Pick(map.Nodes) : _random.Pick(free);
        // Prefer to move the leader's own replica, because that is the hardest case.
        var leader = run.Cluster.LeaderOf(group.Id)?.Id;
        var from = _random.Chance(40) && group.Replicas.FirstOrDefault(replica => replica.Node == leader) is { } led
            ? led : _random.Pick(group.Replicas);
        // Sometimes add a replica without removing one. The cluster then removes the surplus replica automatically.
        return _random.Chance(10) ? new MoveReplica { GroupId = group.Id.Value, ToNode = to.Id.Value }
            : new MoveReplica { GroupId = group.Id.Value, FromReplica = from.Id.Value, ToNode = to.Id.Value };
    }

    private TakeMoveBack TakeBack(ClusterMap map)
    {
        var group = GroupOf(map);
        return new TakeMoveBack { GroupId = group.Id.Value,
            ReplicaId = group.Wanted.Count == 0 ? 0 : group.Wanted.Max(wanted => wanted.Id.Value) };
    }

    private GroupDescriptor GroupOf(ClusterMap map) =>
        map.Find(new GroupId(1 + (ulong)_random.Next(run.Shape.DataGroups)))!;
}
