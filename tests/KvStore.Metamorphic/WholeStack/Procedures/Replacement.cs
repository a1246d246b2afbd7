using KvStore.Metamorphic.WholeStack.World;

namespace KvStore.Metamorphic.WholeStack.Procedures;

/// <summary>Erases the disk of a node, starts it again with its old settings, and replaces it.</summary>
internal sealed class Replacement(StackWorld world) : Procedure(world)
{
    public override async Task DuringFaultsAsync()
    {
        var (node, machines) = (World.Random.Pick(Primary.Cluster.Nodes), Primary.Core.Machines);
        while (!node.MayRun || !machines.TryBeginRepair(node)) await World.PassAsync(0.2);
        node.Kill();
        node.Disk.DeleteDirectory(Primary.Cluster.OptionsOf(node.Id).DataDirectory);
        Primary.Progress.Restart();
        machines.Start(node);
        await Operator.RepeatAsync(Primary, $"node replace {node.Id}");
        Require(machines.HaveCopiesToSpare, $"node {node.Id} still has lost replicas");
        machines.EndRepair();
    }
}
