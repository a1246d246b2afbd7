using KvStore.Metamorphic.WholeStack.World;
using KvStore.Node.Health;
using KvStore.Raft;
using KvStore.Simulation.Faults;
using KvStore.Simulation.World;

namespace KvStore.Metamorphic.WholeStack.Procedures;

/// <summary>
/// Slows nodes down once the other faults are over, and checks how the cluster reacts without an operator. The bound
/// on progress applies throughout.
/// </summary>
internal sealed class Incident(StackWorld world) : Procedure(world)
{
    private const int EvictionSeconds = 30, BalancingSeconds = 17;

    private VirtualCluster Cluster => Primary.Cluster;

    private long Evictions => Cluster.Nodes.Sum(node => node.Node.Health.Evictions);

    public override async Task DuringFaultsAsync()
    {
        while (!Primary.IsSettled || Cluster.Nodes.Any(IsSick)) await World.PassAsync(1);
        var victim = Cluster.LeaderOf(new GroupId(World.Seed / 60 % 2))!;
        await Primary.ImpairAsync((World.Seed / 10 % 6) switch
        {
            0 => () => RequireEvictionAsync(victim, () => SlowDisk.Slow(victim, 200)),
            1 => () => RequireEvictionAsync(victim, () => SlowDisk.Slow(victim, 900)),
            2 => () => RequireEvictionAsync(victim, () => StarvedNode.Starve(Cluster, victim)),
            3 => () => RequireNoEvictionAsync(node => SlowDisk.Slow(node, 100)),
            4 => () => RequireNoEvictionAsync(node => StarvedNode.Starve(Cluster, node)),
            _ => () => RequireNoEvictionAsync(node => node == victim ? StallOnce(node) : FaultScene.Over),
        });
    }

    private static bool IsSick(VirtualNode node) => node.Node.Health.Status.Ailment != Ailment.None;

    private async Task RequireEvictionAsync(VirtualNode victim, Func<Action> impair)
    {
        // Balancing first evens out what the earlier faults have left.
        await World.PassAsync(BalancingSeconds - ProgressCheck.CallBound.TotalSeconds);
        using var moves = new LeaderMoves(Cluster);
        var end = impair();
        Primary.Progress.Restart();
        await World.PassAsync(EvictionSeconds);
        Require(!victim.Node.LedReplicas.Any(), $"the sick node {victim.Id} still leads: {moves}");
        Require(moves.Most <= 1, $"a group has moved twice while node {victim.Id} was sick: {moves}");
        end();
        while (IsSick(victim))
        {
            Require(!victim.Node.LedReplicas.Any(), $"node {victim.Id} leads before it has recovered: {moves}");
            await World.PassAsync(0.5);
        }
        await World.PassAsync(5);
        Require(moves.Most <= 2, $"a group has moved more than away and back: {moves}");
    }

    private async Task RequireNoEvictionAsync(Func<VirtualNode, Action> impair)
    {
        var before = Evictions;
        var ends = Cluster.Nodes.Select(impair).ToList();
        Primary.Progress.Restart();
        await World.PassAsync(15);
        foreach (var end in ends) end();
        await World.PassAsync(5);
        Require(Evictions == before && !Cluster.Nodes.Any(IsSick), "a node is sick, although none stayed the slowest");
    }

    private Action StallOnce(VirtualNode node)
    {
        node.Freeze(TimeSpan.FromSeconds(2));
        Cluster.Clock.After(TimeSpan.FromSeconds(3), SlowDisk.Slow(node, 3000));
        return FaultScene.Over;
    }
}
