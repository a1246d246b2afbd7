using KvStore.Client;
using KvStore.Client.Locks;
using KvStore.Metamorphic.WholeStack.World;
using KvStore.Simulation.Checks;

namespace KvStore.Metamorphic.WholeStack.Workloads;

/// <summary>Clients update keys of other groups under a lock. No fenced update may overwrite another.</summary>
internal sealed class Locks(StackWorld world) : Workload(world)
{
    public static readonly KvLockOptions Options = new() { TimeToLive = TimeSpan.FromSeconds(2) };

    private readonly LockCheck _check = new("guard", world.Findings);

    public override async Task StepAsync(Caller caller)
    {
        var (client, key, before) = (caller.Client, AnyKey("guarded"), _check.Newest);
        var loss = new LeaseLoss(World, Options.TimeToLive);
        if (await caller.TryAsync("acquire", () => client.Locks.TryAcquireAsync(_check.Lock, Options), loss.IsReported)
            is not { Value: { } held })
            return;
        _check.Acquired(before, held.FencingToken);
        if (await caller.TryAsync($"get {key}", () => client.GetAsync(key).AsTask()) is { IsDone: true } read)
        {
            await World.PassUpToAsync(0.3);
            var (value, newest) = ($"{NumberOf(read.Value) + 1}", _check.Newest);
            var put = await caller.TryAsync($"fenced put {key}",
                () => client.PutAsync(key, value, new() { Fence = held.Fence }).AsTask(), loss.IsReported);
            if (put.IsDone) _check.Accepted(key, held.FencingToken, newest, new(put.Value.Revision), value);
        }
        await caller.DoAsync("release", () => held.AbandonAsync());
    }

    public override async Task FinishAsync(KvClient client)
    {
        // This times out unless the lock becomes free again.
        await using var held =
            await client.Locks.AcquireAsync(_check.Lock, Options with { Wait = ProgressCheck.CallBound });
        _check.Finish();
    }
}
