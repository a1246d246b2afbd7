using KvStore.Metamorphic.WholeStack.World;
using KvStore.StateMachine.Placement;

namespace KvStore.Metamorphic.WholeStack.Procedures;

/// <summary>Raises the cluster version from the previous one.</summary>
internal sealed class Upgrade(StackWorld world) : Procedure(world)
{
    public override async Task DuringFaultsAsync()
    {
        await Operator.RepeatAsync(Primary, "cluster upgrade");
        Require(Primary.Core.NewestMap()!.ClusterVersion == ClusterVersions.Newest, "the cluster has its old version");
    }
}
