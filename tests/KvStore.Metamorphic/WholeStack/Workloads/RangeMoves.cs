using KvStore.Client;
using KvStore.Metamorphic.WholeStack.World;

namespace KvStore.Metamorphic.WholeStack.Workloads;

/// <summary>Splits and moves the ranges that the other workloads use.</summary>
internal sealed class RangeMoves(StackWorld world) : Workload(world)
{
    public override async Task PrepareAsync(Caller caller)
    {
        foreach (var zone in Zones) await caller.Client.Cluster.SpreadPrefixAsync($"{zone}/");
    }

    public override async Task StepAsync(Caller caller)
    {
        await World.PassUpToAsync(6);
        var (cluster, core) = (caller.Client.Cluster, World.Primary.Core);
        var key = AnyKey(World.Random.Pick(["account/2", "counter", "leased", "register", "user/3", "watched"]));
        var group = 1 + (ulong)World.Random.Next(core.Shape.DataGroups);
        await caller.DoAsync($"split or move at {key}", () => World.Random.Chance(50)
            ? cluster.SplitRangeAsync(key, new() { TargetGroup = group })
            : cluster.MoveRangeAsync(core.RangeOf(key)!.Id.Value, group),
            error => error is KvPreconditionFailedException or KvInvalidArgumentException or KvNotFoundException);
    }
}
