using System.Text;
using KvStore.Client;
using KvStore.Metamorphic.WholeStack.World;

namespace KvStore.Metamorphic.WholeStack.Workloads;

/// <summary>
/// Splits the records of <see cref="Indexes"/> between and inside their tenants, and moves and merges them. Balancing
/// makes the entries follow.
/// </summary>
internal sealed class TenantMoves(StackWorld world) : Workload(world)
{
    private static readonly string[] Cuts = ["t/", "t/", "t1/", "t1/", "t/user/", "t/user/3"];

    /// <summary>Whether ranges may be merged, which would cancel watches.</summary>
    public required bool Merges { get; init; }

    public override async Task PrepareAsync(Caller caller)
    {
        var cluster = caller.Client.Cluster;
        foreach (var folder in (string[])["", "t/", "t/user/"])
            await cluster.SpreadPrefixAsync(Indexes.Tenants + folder);
        // No merge then discards the history of other workloads.
        await cluster.SplitRangeAsync(Indexes.Tenants);
        await cluster.EnableBalancingAsync();
    }

    public override async Task StepAsync(Caller caller)
    {
        await World.PassUpToAsync(8);
        var (cluster, core) = (caller.Client.Cluster, World.Primary.Core);
        var (key, group) = (Indexes.Tenants + World.Random.Pick(Cuts), World.Random.Next(core.Shape.DataGroups) + 1);
        var range = core.RangeOf(key)!;
        var lower = core.NewestMap()!.Ranges.TakeWhile(each => each.Id != range.Id).Last();
        await caller.Allowing(RangeMoves.CopyTimeout).DoAsync($"split, move or merge at {key}", () =>
            !range.Start.Span.SequenceEqual(Encoding.UTF8.GetBytes(key))
                ? cluster.SplitRangeAsync(key, new() { TargetGroup = (ulong)group })
                : Merges && lower.Group == range.Group
                    ? cluster.MergeRangesAsync(lower.Id.Value, range.Id.Value, KvMergeMode.DiscardHistory)
                    : (Task)cluster.MoveRangeAsync(range.Id.Value, Merges ? lower.Group.Value : (ulong)group),
            error => error is KvPreconditionFailedException or KvInvalidArgumentException or KvNotFoundException);
    }

    /// <summary>Leaves an idle cluster to the procedure.</summary>
    public override Task FinishAsync(KvClient client) => client.Cluster.PauseBalancingAsync();
}
