using KvStore.Metamorphic.WholeStack.World;
using KvStore.StateMachine.Placement;

namespace KvStore.Metamorphic.WholeStack.Procedures;

/// <summary>Recovers an idle cluster from the loss of a quorum. Groups with a survivor must lose nothing.</summary>
internal sealed class Recovery(StackWorld world) : Procedure(world)
{
    public override async Task AfterwardsAsync()
    {
        // A recovery breaks the guarantees of Raft, so the nodes restart without the checks of replicas.
        var cluster = Primary.Cluster;
        (cluster.Observe, cluster.IterationEnded, cluster.Network.Sent) = (static _ => null, null, null);
        foreach (var node in cluster.Up) node.Kill();
        await Primary.HealAsync();
        var content = await ReadAllAsync(Primary);
        await World.PassAsync(ProgressCheck.CallBound.TotalSeconds);
        var map = Primary.Core.NewestMap()!;
        var voters = VotersOf(World.Random.Pick(map.Groups)).OrderBy(_ => World.Random.Next()).ToList();
        var lost = voters.Take((voters.Count / 2) + 1).ToList();
        foreach (var node in lost) cluster.TakeOutOfService(cluster.MachineOf(node));
        await World.PassUpToAsync(3);
        var emptied = map.Groups.Where(group => VotersOf(group).All(lost.Contains)).Select(group => group.Id).ToList();
        var abandon = emptied.Count == 0 ? ""
            : $" --abandon {string.Join(',', map.Keyspaces.Select(each => each.Name))}";
        await Operator.RepeatAsync(Primary, $"cluster recover --yes --lost {string.Join(',', lost)}{abandon}");
        if (emptied.Count == 0) await RequireContentAsync(Primary, content);
        await RequireServiceAsync(Primary);
    }

    private static IEnumerable<Raft.NodeId> VotersOf(GroupDescriptor group) =>
        group.Replicas.Where(replica => replica.Kind == ReplicaKind.Voter).Select(replica => replica.Node);
}
