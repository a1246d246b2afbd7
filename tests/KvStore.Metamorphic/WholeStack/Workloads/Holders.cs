using KvStore.Client;
using KvStore.Client.Locks;
using KvStore.Metamorphic.WholeStack.World;

namespace KvStore.Metamorphic.WholeStack.Workloads;

/// <summary>
/// Idle clients each hold a lock through the faults, and lose it only if a fault justifies that. Once a client has
/// released its lock, its next attempt gets the lock without waiting.
/// </summary>
internal sealed class Holders(StackWorld world) : Workload(world)
{
    private const int HoldersPerCaller = 3;
    private const double LookSeconds = 0.1;

    /// <summary>These clients do nothing else, so only their renewals can show them that a node has failed.</summary>
    private readonly Dictionary<Caller, List<Caller>> _holders = [];
    private int _count;

    public override async Task PrepareAsync(Caller caller)
    {
        _holders[caller] = [];
        for (var i = 0; i < HoldersPerCaller; i++)
        {
            var name = $"holder {_holders.Count}.{i}";
            var options = new KvClientOptions { LoggerFactory = new WatchFailoverCheck(World, name) };
            var client = KvClient.Create(World.Primary.Endpoints(), World.Attach(options, World.Application));
            await client.Cluster.MapAsync();
            _holders[caller].Add(new Caller(World, client, name, ProgressCheck.CallBound));
        }
    }

    public override Task StepAsync(Caller caller) =>
        Task.WhenAll(_holders[caller].Select(holder => HoldAsync(holder, $"own-{_count++}")));

    public override async Task FinishAsync(KvClient client)
    {
        foreach (var holder in _holders.Values.SelectMany(holders => holders)) await holder.Client.DisposeAsync();
    }

    private async Task HoldAsync(Caller caller, string name)
    {
        var (locks, began) = (caller.Client.Locks, World.Now);
        var options = new KvLockOptions { TimeToLive = DrawTimeToLive() };
        var loss = new LeaseLoss(World, options.TimeToLive);
        Task<Attempt<KvLock?>> AcquireAsync() =>
            caller.TryAsync($"acquire {name}", () => locks.TryAcquireAsync(name, options), loss.IsReported);
        if (await AcquireAsync() is not { Value: { } held }) return;

        var key = AnyKey("held");
        await caller.TryAsync($"fenced put {key}",
            () => caller.Client.PutAsync(key, "1", new() { Fence = held.Fence }).AsTask(), loss.IsReported);
        await KeepAsync(held, loss, until: World.Now + (options.TimeToLive * 3));

        var release = await caller.DoAsync($"release {name}", () => ReleaseAsync(held));
        if (!release.IsDone || await AcquireAsync() is not { IsDone: true, Value: var again }) return;
        Require(again is not null || !World.Primary.LeaseExcuses.WasHealthySince(began),
            () => $"lock {name} is not free after its release");
        if (again is not null) await caller.DoAsync($"release {name}", () => again.AbandonAsync());
    }

    /// <summary>A release must report the loss of its lock, and nothing else as a loss.</summary>
    private async Task ReleaseAsync(KvLock held)
    {
        var wasLost = held.SafeFor == TimeSpan.Zero;
        try
        {
            await held.ReleaseAsync();
            Require(!wasLost, () => $"the release of {held.Name} has not reported its loss");
        }
        catch (KvLeaseLostException e) when (wasLost)
        {
            if (e.InnerException is KvException failure) throw failure;
        }
    }

    /// <summary>Most TTLs are just long enough to outlast an election, so that a needless delay shows.</summary>
    private TimeSpan DrawTimeToLive() => TimeSpan.FromMilliseconds(
        World.Random.Chance(70) ? 2900 + World.Random.Next(2100) : 1000 + World.Random.Next(9000));

    /// <summary>Holding a lock through a calm time would only delay the end of the run.</summary>
    private async Task KeepAsync(KvLock held, LeaseLoss loss, TimeSpan until)
    {
        do
        {
            await World.PassAsync(LookSeconds);
            loss.Check(held.Name, held.SafeFor);
        }
        while (!World.Primary.IsCalm && World.Now < until && held.SafeFor > TimeSpan.Zero);
    }
}
