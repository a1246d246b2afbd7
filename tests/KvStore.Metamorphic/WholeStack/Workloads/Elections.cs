using KvStore.Client;
using KvStore.Client.Locks;
using KvStore.Metamorphic.WholeStack.World;
using KvStore.Simulation.Checks;

namespace KvStore.Metamorphic.WholeStack.Workloads;

/// <summary>Clients wait to be elected. Tokens must grow, and a leader stays while its lease is safe.</summary>
internal sealed class Elections(StackWorld world) : Workload(world)
{
    private static readonly TimeSpan Wait = TimeSpan.FromSeconds(2);
    private static readonly KvLockOptions Options = Locks.Options with { Wait = Wait };

    private readonly LockCheck _check = new("president", world.Findings);
    private readonly Rivals _candidates = new();

    public override async Task StepAsync(Caller caller)
    {
        var (elections, before) = (caller.Client.Elections, _check.Newest);
        var loss = new LeaseLoss(World, Locks.Options.TimeToLive);
        using var candidate = _candidates.Enter();
        var began = World.Now;
        if (await caller.Allowing(Wait).TryAsync("campaign", () => elections.CampaignAsync(_check.Lock, "old", Options),
            error => (error is KvTimeoutException && MayWait(candidate, began)) || loss.IsReported(error))
            is not { Value: { } won })
            return;
        _check.Acquired(before, won.FencingToken);
        var proclaimed = await caller.DoAsync("proclaim", () => won.ProclaimAsync("new"), loss.IsReported);
        await World.PassUpToAsync(0.5);
        if (await caller.TryAsync("leader", () => elections.LeaderAsync(_check.Lock)) is (var leader, null, _, _))
            Require(leader?.FencingToken == won.FencingToken ? !proclaimed.IsDone || leader.Value == "new"
                    : won.SafeFor <= TimeSpan.Zero && !(leader?.FencingToken < won.FencingToken),
                () => $"the leader is {leader} after the election of token {won.FencingToken}");
        loss.Check("the leadership", won.SafeFor);
        await caller.DoAsync("resign", () => won.AbandonAsync());
    }

    public override async Task FinishAsync(KvClient client)
    {
        // This times out if an abandoned campaign has kept the leadership.
        await using var won =
            await client.Elections.CampaignAsync(_check.Lock, "", Options with { Wait = ProgressCheck.CallBound });
    }

    /// <summary>A fault can leave the claim of an earlier candidate behind until its lease expires.</summary>
    private bool MayWait(Rivals.Contender candidate, TimeSpan began) =>
        Excuses.Because("another candidate has campaigned", candidate.Met > 0)
        || Excuses.HadFault(new(CallKind.Handover) { Home = World.Primary.Core.HomeOf(_check.Lock) }, began);
}
