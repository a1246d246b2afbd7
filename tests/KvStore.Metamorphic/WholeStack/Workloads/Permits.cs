using KvStore.Client;
using KvStore.Client.Locks;
using KvStore.Client.Recipes;
using KvStore.Metamorphic.WholeStack.World;

namespace KvStore.Metamorphic.WholeStack.Workloads;

/// <summary>Neither a semaphore nor a rate limiter may grant more than its permits.</summary>
internal sealed class Permits(StackWorld world) : Workload(world)
{
    private const int HoldersMax = 2, GrantsMax = 20;
    private static readonly TimeSpan WaitMax = TimeSpan.FromSeconds(1);

    private readonly List<KvLock> _held = [];
    private int _grants;

    public override async Task StepAsync(Caller caller)
    {
        var limiter = new KvRateLimiter(caller.Client, "calls", GrantsMax, window: TimeSpan.FromHours(1));
        if (await caller.TryAsync("limit", () => limiter.TryAcquireAsync()) is { Value.Granted: true })
            Require(++_grants <= GrantsMax, () => $"the rate limiter has granted {_grants} permits");
        var semaphore = new KvSemaphore(caller.Client, "slots", HoldersMax);
        var loss = new LeaseLoss(World, Locks.Options.TimeToLive);
        var wait = World.Random.Chance(50) ? TimeSpan.Zero : WaitMax;
        if (await caller.Allowing(wait).TryAsync("enter", () => EnterAsync(semaphore, wait), loss.IsReported)
            is not { Value: { } permit })
            return;
        _held.Add(permit);
        Require(_held.Count(each => each.SafeFor > TimeSpan.Zero) <= HoldersMax,
            () => $"the semaphore has {_held.Count} holders");
        await World.PassUpToAsync(1.5);
        loss.Check("a permit", permit.SafeFor);
        _held.Remove(permit);
        await caller.DoAsync("leave", () => permit.AbandonAsync());
    }

    public override async Task FinishAsync(KvClient client)
    {
        Require(_grants > 0, () => "the rate limiter has granted nothing");
        // This times out if a permit has leaked.
        var semaphore = new KvSemaphore(client, "slots", HoldersMax);
        await using var first = await semaphore.AcquireAsync(new() { Wait = ProgressCheck.CallBound });
        await using var second = await semaphore.AcquireAsync(new() { Wait = ProgressCheck.CallBound });
    }

    private static async Task<KvLock?> EnterAsync(KvSemaphore semaphore, TimeSpan wait)
    {
        if (wait == TimeSpan.Zero) return await semaphore.TryAcquireAsync(Locks.Options);
        try
        {
            return await semaphore.AcquireAsync(Locks.Options with { Wait = wait });
        }
        catch (KvTimeoutException e) when (e.Message.Contains("none became available", StringComparison.Ordinal))
        {
            return null;
        }
    }
}
