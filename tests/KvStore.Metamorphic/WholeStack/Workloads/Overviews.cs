using KvStore.Client;
using KvStore.Metamorphic.WholeStack.World;

namespace KvStore.Metamorphic.WholeStack.Workloads;

/// <summary>Makes the calls of a dashboard, which have no time limit per attempt and must still end in time.</summary>
internal sealed class Overviews(StackWorld world) : Workload(world)
{
    public override Task StepAsync(Caller caller) => World.Random.Chance(50)
        ? caller.DoAsync("map", () => caller.Client.Cluster.MapAsync())
        : caller.DoAsync("count", async () => await caller.Client.CountAsync(KvRange.Prefix(AnyKey(""))));
}
