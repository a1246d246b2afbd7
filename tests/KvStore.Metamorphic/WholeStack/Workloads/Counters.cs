using KvStore.Client;
using KvStore.Metamorphic.WholeStack.World;
using KvStore.Simulation.Checks;

namespace KvStore.Metamorphic.WholeStack.Workloads;

/// <summary>Increments must apply exactly once, and in the order of their calls.</summary>
internal sealed class Counters(StackWorld world) : Workload(world)
{
    private readonly CounterCheck[] _checks =
        [.. Zones.Select(zone => new CounterCheck($"{zone}/counter", world.Findings))];

    public override bool SurvivesSwitchover => true;

    public override async Task StepAsync(Caller caller)
    {
        var check = World.Random.Pick(_checks);
        caller = caller.For(CallKind.Write, check.Key);
        var sums = await Task.WhenAll(
            Enumerable.Range(0, World.Random.Chance(70) ? 1 : 4).Select(_ => IncrementAsync(caller, check)));

        var known = sums.OfType<long>().ToList();
        Require(known.SequenceEqual(known.Order()),
            () => $"increments of {check.Key} that were started in order have returned {string.Join(", ", known)}");
    }

    private static async Task<long?> IncrementAsync(Caller caller, CounterCheck check)
    {
        var (result, error, call, at) =
            await caller.TryAsync($"increment {check.Key}", () => caller.Client.IncrementAsync(check.Key).AsTask());
        if (error is null) check.Incremented(call, at, result.Value);
        else if (error.OutcomeUnknown) check.Unknown();
        return error is null ? result.Value : null;
    }

    public override async Task FinishAsync(KvClient client)
    {
        foreach (var check in _checks) check.Finish(NumberOf(await client.GetAsync(check.Key)));
    }
}
