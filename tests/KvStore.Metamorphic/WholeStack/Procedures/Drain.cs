using KvStore.Metamorphic.WholeStack.World;

namespace KvStore.Metamorphic.WholeStack.Procedures;

/// <summary>Drains a node, removes it, and switches it off.</summary>
internal sealed class Drain(StackWorld world) : Procedure(world)
{
    public override async Task DuringFaultsAsync()
    {
        var node = Primary.Core.Machines.Leaving = World.Random.Pick(Primary.Cluster.Nodes);
        await Operator.RepeatAsync(Primary, $"node drain {node.Id}");
        await Operator.RepeatAsync(Primary, $"node remove {node.Id}");
        Require(Primary.Core.NewestMap()!.Find(node.Id) is null, $"node {node.Id} is still a member");
        Primary.Cluster.TakeOutOfService(node);
    }
}
