using KvStore.Client;
using KvStore.Metamorphic.WholeStack.World;
using KvStore.Raft;

namespace KvStore.Metamorphic.WholeStack.Workloads;

/// <summary>
/// Makes calls of every <see cref="CallKind"/> while some group has no quorum. The other workloads soon wait for that
/// group, so these calls run concurrently, on the same clients.
/// </summary>
internal sealed class HealthyGroups(StackWorld world) : Workload(world)
{
    /// <summary>No lease may expire during an election, because the end of a lease is not what is checked.</summary>
    private static readonly TimeSpan TimeToLive = TimeSpan.FromSeconds(60);

    private readonly List<Task> _running = [];

    private Site Site => World.Primary;

    public override Task StepAsync(Caller caller)
    {
        if (!Site.Progress.IsPartlyDown) return Task.CompletedTask;

        var key = AnyKey($"healthy/{_running.Count}");
        _running.Add(World.Random.Next(9) switch
        {
            0 => ReadLocallyAsync(caller, key),
            1 => ConnectAndPutAsync(caller, key),
            2 => WatchAsync(caller, key),
            3 => TransactAsync(caller, key),
            4 => UseLeaseAsync(caller, key),
            5 => UseLockAsync(caller, key),
            6 => UseHttpAsync(caller, key),
            7 => caller.For(CallKind.Catalog).TryAsync("list keyspaces", () => caller.Client.Keyspaces.ListAsync()),
            _ => CreateKeyspaceAsync(caller, $"healthy-{_running.Count}"),
        });
        return Task.CompletedTask;
    }

    public override Task FinishAsync(KvClient client) => Task.WhenAll(_running);

    private static async Task ReadLocallyAsync(Caller caller, string key)
    {
        var client = caller.Client;

        await caller.For(CallKind.Local).TryAsync("map", () => client.Cluster.MapAsync());
        await caller.For(CallKind.StaleRead, key).TryAsync($"stale get {key}",
            () => client.GetAsync(key, new() { Consistency = KvConsistency.Stale }).AsTask());
    }

    private Task<Attempt<bool>> ConnectAndPutAsync(Caller caller, string key) =>
        caller.For(CallKind.Write, key).DoAsync($"connect and put {key}", async () =>
        {
            await using var client = World.Connect(Site);
            await client.PutAsync(key, "1");
            await client.ScanAsync(KvRange.Prefix(key)).ToListAsync();
        });

    private Task<Attempt<bool>> WatchAsync(Caller caller, string key) =>
        caller.For(CallKind.Read, key).Allowing(ProgressCheck.WatchBound - ProgressCheck.CallBound)
            .DoAsync($"watch {key}", async () =>
            {
                var options = new KvWatchOptions { Bookmarks = KvWatchBookmarks.Deliver };
                await caller.Client.WatchAsync(new KvRange(key, $"{key}\0"), options).FirstAsync();
            }, IsStoppedByFrozenNodes);

    /// <summary>A new watch gives each node 5 s, so two frozen nodes can use up the client's timeout.</summary>
    private bool IsStoppedByFrozenNodes(KvException error) => error is KvUnavailableException
        && error.Message.Contains("received no update", StringComparison.Ordinal)
        && Site.Cluster.Up.Count(node => node.IsFrozen) > 1;

    private async Task TransactAsync(Caller caller, string key)
    {
        var other = AnyKey($"healthy/{_running.Count}-other");

        await caller.For(CallKind.Write, key, other).DoAsync($"transaction on {key} and {other}",
            () => caller.Client.RunAsync(async transaction =>
            {
                await transaction.GetAsync(key);
                transaction.Put(key, "1");
                transaction.Put(other, "1");
            }));
    }

    private async Task UseLeaseAsync(Caller caller, string key)
    {
        var (client, leases) = (caller.Client, caller.Client.Leases);
        if (await caller.For(CallKind.Grant).TryAsync("grant", () => leases.GrantUnattendedAsync(TimeToLive))
            is not { IsDone: true, Value: var lease })
            return;

        var home = new StateMachine.Leases.LeaseId(lease.Value).Owner;
        var needs = CallNeeds.Of(CallKind.GuardedWrite, key) with { Home = home, Registered = [GroupOf(key)] };
        await caller.For(needs with { Kind = CallKind.Renewal }).DoAsync("renew", () => leases.KeepAliveAsync(lease));
        await caller.For(needs)
            .DoAsync($"put {key} with a lease", () => client.PutAsync(key, "1", new() { Lease = lease }).AsTask());
        await caller.For(AfterUse(needs, key)).DoAsync("revoke", () => leases.RevokeAsync(lease));
    }

    private async Task UseLockAsync(Caller caller, string key)
    {
        var client = caller.Client;
        var needs = CallNeeds.Of(CallKind.Handover, key) with { Home = Site.Core.HomeOf(key) };
        if (await caller.For(needs).TryAsync($"acquire {key}",
            () => client.Locks.AcquireAsync(key, new() { TimeToLive = TimeToLive, Wait = ProgressCheck.CallBound }))
            is not { Value: { } held })
            return;

        needs = needs with { Kind = CallKind.GuardedWrite, Registered = [GroupOf(key)] };
        await caller.For(needs)
            .DoAsync($"fenced put {key}", () => client.PutAsync(key, "1", new() { Fence = held.Fence }).AsTask());
        await caller.For(AfterUse(needs, key)).DoAsync($"release {key}", () => held.AbandonAsync());
    }

    private static async Task UseHttpAsync(Caller caller, string key)
    {
        var path = $"{HttpCalls.Keyspace}/keys/{key}";

        await caller.For(CallKind.Grant).SendAsync(HttpMethod.Post, "leases", """{"ttlMs":2000}""");
        await caller.For(CallKind.Write, key).SendAsync(HttpMethod.Put, path, "1");
        await caller.For(CallKind.Read, key).SendAsync(HttpMethod.Get, $"{HttpCalls.Keyspace}/count?prefix={key}");
        await caller.For(CallKind.RegisteredWrite).SendAsync(HttpMethod.Put, path, "2", ("Idempotency-Key", key));
    }

    /// <summary>A new keyspace has no keys yet, so the cluster must choose a healthy group for it.</summary>
    private async Task CreateKeyspaceAsync(Caller caller, string name)
    {
        // The meta group cannot avoid a group whose loss it has not noticed yet.
        if (!Site.Progress.IsSteadyFor(ProgressCheck.CallBound / 2)) return;

        await caller.For(CallKind.Creation).DoAsync($"create {name} and put", async () =>
        {
            await caller.Client.Keyspaces.CreateAsync(name);
            await caller.Client.Keyspace(name).PutAsync("key", "1");
        });
    }

    /// <summary>The key may have moved, so its lease or token may be registered in two groups.</summary>
    private CallNeeds AfterUse(CallNeeds needs, string key) =>
        needs with { Kind = CallKind.Handover, Registered = [.. needs.Registered, GroupOf(key)] };

    private GroupId GroupOf(string key) => Site.Core.RangeOf(key)!.Group;
}
