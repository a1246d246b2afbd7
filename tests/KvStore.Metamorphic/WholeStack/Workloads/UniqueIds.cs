using KvStore.Client;
using KvStore.Client.Recipes;
using KvStore.Metamorphic.WholeStack.World;
using KvStore.Raft;

namespace KvStore.Metamorphic.WholeStack.Workloads;

/// <summary>Short-lived generators take over two worker numbers from each other. No id may repeat.</summary>
internal sealed class UniqueIds(StackWorld world) : Workload(world)
{
    private const int Workers = 2;
    private const string Prefix = "ids/orders/";

    private readonly HashSet<long> _ids = [];
    private readonly Rivals _generators = new();

    /// <summary>The groups that have stored the generators' keys, and so may have registered their tokens.</summary>
    private readonly HashSet<GroupId> _registered = [];

    public override async Task StepAsync(Caller caller)
    {
        var generator = new KvUniqueIds(caller.Client, "orders", Workers, Locks.Options);
        using var contender = _generators.Enter();
        var began = World.Now;
        do
        {
            _registered.Add(World.Primary.Core.RangeOf(Prefix)!.Group);
            var next = await caller.TryAsync("next id", () => generator.NextAsync().AsTask(),
                error => error is KvResourceExhaustedException
                    && (Excuses.Because("other generators have the numbers", contender.Met >= Workers)
                        || HadFault(began)));
            Require(!next.IsDone || _ids.Add(next.Value), () => $"the id {next.Value} has been returned twice");
            await World.PassUpToAsync(0.5);
        }
        while (World.Random.Chance(60));
        await caller.DoAsync("close the generator", () => generator.DisposeAsync().AsTask());
    }

    public override Task FinishAsync(KvClient client)
    {
        Require(_ids.Count > 0, () => "no generator has returned an id");
        return Task.CompletedTask;
    }

    private bool HadFault(TimeSpan since) => Excuses.HadFault(new(CallKind.Handover)
    {
        Home = World.Primary.Core.HomeOf(Prefix), Registered = [.. _registered],
    }, since);
}
