using KvStore.Metamorphic.WholeStack.World;
using KvStore.Raft;

namespace KvStore.Metamorphic.WholeStack.Procedures;

/// <summary>Reserves the id of a new node, and lets the node join. Its first start is killed.</summary>
internal sealed class Addition(StackWorld world) : Procedure(world)
{
    public override async Task DuringFaultsAsync()
    {
        var node = Primary.Cluster.AddMachine();
        Primary.Cluster.TakeOutOfService(node);
        await Operator.RepeatAsync(Primary, $"node add {Primary.AddressOf(node.Id)} 10.0.0.{node.Id}:7200");
        for (var calls = 0; !await Operator.RunProcessAsync("the new node", calls,
            process => Primary.JoinerOf(node, process).JoinAsync(CancellationToken.None)); calls = -1)
            node.Disk.KillProcess();
        node.Configure = options => options with { Id = NodeId.None, Founders = [] };
        Primary.Cluster.PutInService(node);
        Primary.Core.Machines.Start(node);
    }

    public override async Task AfterwardsAsync()
    {
        await Primary.HealAsync();
        Require(Primary.Core.NewestMap()!.Nodes.Count == Primary.Cluster.Nodes.Count, "the node was added twice");
    }
}
