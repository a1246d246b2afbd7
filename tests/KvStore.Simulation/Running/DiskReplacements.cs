using Google.Protobuf;
using KvStore.Node.Calls;
using KvStore.Raft;
using KvStore.Simulation.World;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Simulation.Running;

/// <summary>
/// A node loses its disk, whatever moves at that moment, and comes back empty at once; somebody gives it its place
/// until the cluster takes that. The next disk goes when no replica of the lost one is left, which has to come about.
/// </summary>
internal sealed class DiskReplacements(SimulationRun run)
{
    private static readonly TimeSpan Look = TimeSpan.FromMilliseconds(300), PauseMax = TimeSpan.FromSeconds(20);

    private readonly VirtualRandom _random = VirtualRandom.Stream(run.Seed, "disk replacements");

    public void Start() => run.Cluster.Clock.After(_random.Between(Look, PauseMax), Lose);

    private void Lose()
    {
        if (run.IsOver || run.IsHalted) return;
        var node = _random.Pick(run.Cluster.Nodes);
        if (!node.IsUp || node.IsFrozen || !run.Machines.TryReplaceDisk(node)) Start();
        else GivePlace(node);
    }

    private void GivePlace(VirtualNode node) => run.Cluster.Clock.After(Look, () =>
    {
        if (run.IsHalted) return;
        if (node.IsUp && node.Node.Map is { } map && HasCaughtUp(node) && IsWhole(map))
        {
            run.Count("disks replaced");
            run.Machines.DiskIsReplaced();
            Start();
            return;
        }
        if (node.IsUp && node.Node.AwaitsPlace && _random.Pick(run.Cluster.Nodes) is { MayRun: true } asked)
        {
            var replace = new ReplaceNode { NodeId = node.Id.Value,
                Incarnation = ByteString.CopyFrom(node.Node.Identity.Incarnation.Span) };
            asked.Node.Propose(GroupId.Meta, new GroupCommand { ChangeClusterMap = new() { ReplaceNode = replace } },
                asked.Clock.Now + Look, CallRetry.UntilAnswered, static (_, _, _) => { });
        }
        GivePlace(node);
    });

    /// <summary>Each group would keep its quorum without one more disk.</summary>
    private static bool IsWhole(ClusterMap map) => map.Groups.All(group =>
        !group.Replicas.Concat(group.Wanted).Any(map.IsLost)
        && group.Replicas.Count(replica => replica.Kind == ReplicaKind.Voter) >= 3);

    private static bool HasCaughtUp(VirtualNode node) =>
        node.Node.Map!.Find(node.Id)!.LostReplica == node.Node.Identity.JoinedAfter;
}
