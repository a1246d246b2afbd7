using KvStore.Client;
using KvStore.Metamorphic.WholeStack.World;

namespace KvStore.Metamorphic.WholeStack.Workloads;

/// <summary>Splits and moves the ranges that the other workloads use.</summary>
internal sealed class RangeMoves(StackWorld world) : Workload(world)
{
    /// <summary>How long a hand-off may copy, which includes waiting for the target's unresponsive replicas.</summary>
    public static readonly TimeSpan CopyTimeout = TimeSpan.FromSeconds(30);

    private int _splits;

    public override async Task PrepareAsync(Caller caller)
    {
        foreach (var zone in Zones) await caller.Client.Cluster.SpreadPrefixAsync($"{zone}/");
    }

    public override async Task StepAsync(Caller caller)
    {
        await World.PassUpToAsync(4);
        var (cluster, core) = (caller.Client.Cluster, World.Primary.Core);
        // A range is split at each key only once, so half of the keys are new.
        var key = AnyKey(World.Random.Chance(50) ? $"new-{_splits++:D3}"
            : World.Random.Pick(["account/2", "counter", "leased", "register", "user/3", "watched"]));
        var group = 1 + (ulong)World.Random.Next(core.Shape.DataGroups);
        await caller.Allowing(CopyTimeout).DoAsync($"split or move at {key}", () => World.Random.Chance(70)
            ? cluster.SplitRangeAsync(key, new() { TargetGroup = group })
            : cluster.MoveRangeAsync(core.RangeOf(key)!.Id.Value, group),
            error => error is KvPreconditionFailedException or KvInvalidArgumentException or KvNotFoundException);
    }
}
