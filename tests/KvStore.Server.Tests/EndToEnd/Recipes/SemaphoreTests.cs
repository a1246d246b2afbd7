using KvStore.Client;
using KvStore.Client.Locks;
using KvStore.Client.Recipes;

namespace KvStore.Server.Tests.EndToEnd.Recipes;

/// <summary>A semaphore whose holders come from two clients, lose their leases and die.</summary>
[Collection(RecipeNode.Name)]
public sealed class SemaphoreTests(SingleNode node)
{
    [Fact]
    public async Task There_are_never_more_holders_than_permits()
    {
        await using var one = await node.ConnectAsync();
        await using var two = await node.ConnectAsync();
        var (inside, most, sections) = (0, 0, 0);
        await Task.WhenAll(Enumerable.Range(0, 6).Select(async worker =>
        {
            var semaphore = new KvSemaphore(worker % 2 == 0 ? one : two, "busy", 2);
            for (var i = 0; i < 3; i++)
            {
                await using var permit = await semaphore.AcquireAsync(RecipeNode.Long);
                var now = Interlocked.Increment(ref inside);
                lock (this) most = Math.Max(most, now);
                await one.IncrementAsync("busy/count", 1, new KvWriteOptions { Fence = permit.Fence });
                sections = Interlocked.Increment(ref sections);
                Interlocked.Decrement(ref inside);
            }
        })).WaitAsync(RecipeNode.TimeLimit);
        Assert.InRange(most, 1, 2);
        Assert.Equal("18", (await one.GetAsync("busy/count"))!.Value.ValueText);
        Assert.Equal(0, await new KvSemaphore(one, "busy", 2).CountHeldAsync());
    }

    [Fact]
    public async Task A_caller_skips_the_gate_only_if_a_permit_is_left_for_each_waiter()
    {
        await using var client = await node.ConnectAsync();
        var semaphore = new KvSemaphore(client, "gate", 9);
        // Simulate a waiting caller by taking the semaphore's "gate" lock. In every SDK release, waiters queue on that
        // lock and the first waiter holds it.
        var gate = await client.Locks.AcquireAsync("semaphore/gate/gate", RecipeNode.Long);
        var permits = await Task.WhenAll(Enumerable.Range(0, 8).Select(_ => semaphore.AcquireAsync(RecipeNode.Long)))
            .WaitAsync(RecipeNode.TimeLimit);
        Assert.Equal(8, permits.DistinctBy(permit => permit.Name).Count());
        var last = semaphore.AcquireAsync(RecipeNode.Long);
        await Patiently.UntilAsync(async () => (await client.Locks.DescribeAsync(gate.Name)).WaitingCount == 1,
            "the last caller waits at the gate");
        await gate.DisposeAsync();
        await using var ninth = await last;
        await permits[3].DisposeAsync();
        await using var again = await semaphore.AcquireAsync(RecipeNode.Long);
        Assert.Equal(permits[3].Name, again.Name);
    }

    [Theory, InlineData(2), InlineData(7)]
    public async Task A_waiter_claims_the_gate_and_all_slots_with_one_lease_and_keeps_only_its_permit(int permits)
    {
        await using var client = await node.ConnectAsync();
        var name = $"one-lease-{permits}";
        var others = await HoldSlotsAsync(client, name, permits);
        var waiting = new KvSemaphore(client, name, permits).AcquireAsync(RecipeNode.Long with { Value = "me" });
        foreach (var other in others) await UntilWaitingAsync(client, other, count: 1);
        var gate = await client.Locks.DescribeAsync($"semaphore/{name}/gate");
        foreach (var other in others)
            Assert.Equal(gate.Holder!.Lease, (await client.Locks.DescribeAsync(other.Name)).Waiting[0].Lease);

        await Task.WhenAll(others.Select(other => other.ReleaseAsync()));
        await using var permit = await waiting.WaitAsync(RecipeNode.TimeLimit);

        var inUse = Assert.Single(await client.WithPrefix($"semaphore/{name}/").Locks.ListAsync().ToListAsync());
        Assert.Equal((permit.FencingToken, "me", 0),
            (inUse.FencingToken, inUse.Holder!.Value.ToString(), inUse.WaitingCount));
    }

    [Fact]
    public async Task A_waiter_whose_slot_goes_to_a_claim_without_the_gate_waits_for_all_slots_again()
    {
        await using var client = await node.ConnectAsync();
        var others = await HoldSlotsAsync(client, "overtaken", permits: 2);
        var waiting = new KvSemaphore(client, "overtaken", 2).AcquireAsync(RecipeNode.Long);
        await UntilWaitingAsync(client, others[0], count: 1);
        // A waiter of release 0.9.0 keeps its claims of the slots when it loses the gate.
        var overtaking = client.Locks.AcquireAsync(others[0].Name, RecipeNode.Long);
        await UntilWaitingAsync(client, others[0], count: 2);

        await others[0].ReleaseAsync();
        await using var first = await overtaking.WaitAsync(RecipeNode.TimeLimit);
        await others[1].ReleaseAsync();

        await using var second = await waiting.WaitAsync(RecipeNode.TimeLimit);
        Assert.Equal(others[1].Name, second.Name);
    }

    [Fact]
    public async Task A_decorator_whose_keys_have_another_prefix_keeps_its_permits_and_cannot_take_jobs()
    {
        await using var client = await node.ConnectAsync();
        var tenant = Decorator.WithLocks(client.WithPrefix("tenant/"), client.Locks);

        await using var permit = await new KvSemaphore(tenant, "all-tenants", 1).AcquireAsync(RecipeNode.Long);

        Assert.Null(await new KvSemaphore(client, "all-tenants", 1).TryAcquireAsync());
        await Assert.ThrowsAsync<NotSupportedException>(() => new KvWorkQueue(tenant, "mails").TryTakeAsync());
    }

    [Fact]
    public async Task A_permit_whose_lease_was_lost_goes_to_who_waits_and_its_fence_is_refused()
    {
        var clock = new ClientClock();
        await using var one = await node.ConnectAsync(clock);
        await using var two = await node.ConnectAsync();
        var first = await new KvSemaphore(one, "lost", 2).AcquireAsync(RecipeNode.Long);
        await using var second = await new KvSemaphore(one, "lost", 2).AcquireAsync(RecipeNode.Long);
        Assert.Null(await new KvSemaphore(two, "lost", 2).TryAcquireAsync());
        var waiting = new KvSemaphore(two, "lost", 2).AcquireAsync();
        await RecipeNode.RevokeAsync(one, first.Name);
        await using var next = await waiting.WaitAsync(RecipeNode.TimeLimit);
        Assert.Equal(first.Name, next.Name);
        clock.Advance(RecipeNode.LongRenewedAfter);
        await Patiently.FiredAsync(first.Lost);
        await Assert.ThrowsAsync<KvFencedException>(
            async () => await one.PutAsync("lost/a", "old", new KvWriteOptions { Fence = first.Fence }));
        await one.PutAsync("lost/a", "second", new KvWriteOptions { Fence = second.Fence });
        await two.PutAsync("lost/a", "next", new KvWriteOptions { Fence = next.Fence });
    }

    [Fact]
    public async Task Permits_of_a_client_that_has_gone_come_back_and_stay_over_a_restart_of_the_node()
    {
        await using var two = await node.ConnectAsync();
        var semaphore = new KvSemaphore(two, "gone", 2);
        var one = await node.ConnectAsync();
        await new KvSemaphore(one, "gone", 2).AcquireAsync(RecipeNode.Short);
        await using var kept = await semaphore.AcquireAsync(RecipeNode.Long);
        await one.DisposeAsync();
        await using var next = await semaphore.AcquireAsync(RecipeNode.Long).WaitAsync(RecipeNode.TimeLimit);
        await RecipeNode.RestartAsync(node);
        Assert.Equal(2, await semaphore.CountHeldAsync());
        Assert.Null(await semaphore.TryAcquireAsync());
        await two.PutAsync("gone/a", "v", new KvWriteOptions { Fence = kept.Fence });
    }

    [Fact]
    public async Task A_wait_ends_when_it_is_over_or_cancelled_and_leaves_nothing_behind()
    {
        await using var client = await node.ConnectAsync();
        var semaphore = new KvSemaphore(client, "wait", 2);
        await using (await semaphore.AcquireAsync(RecipeNode.Long))
        await using (await semaphore.AcquireAsync(RecipeNode.Long))
        {
            await Assert.ThrowsAsync<KvTimeoutException>(
                () => semaphore.AcquireAsync(RecipeNode.Short with { Wait = TimeSpan.FromMilliseconds(50) }));
            using var cancelled = new CancellationTokenSource();
            var waiting = semaphore.AcquireAsync(cancellationToken: cancelled.Token);
            await cancelled.CancelAsync();
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => waiting);
            Assert.Equal(2, await semaphore.CountHeldAsync());
        }
        Assert.Equal(0, await semaphore.CountHeldAsync());
    }

    [Theory]
    [InlineData("a/b", 1)]
    [InlineData("", 1)]
    [InlineData("a", 0)]
    [InlineData("a", 101)]
    public async Task Bad_input_is_refused(string name, int permits)
    {
        await using var client = await node.ConnectAsync();
        Assert.Throws<KvInvalidArgumentException>(() => new KvSemaphore(client, name, permits));
    }

    /// <summary>Holds each slot as a plain lock with its own lease, as the SDK of every release does.</summary>
    private static Task<KvLock[]> HoldSlotsAsync(KvClient client, string name, int permits) =>
        Task.WhenAll(Enumerable.Range(0, permits)
            .Select(slot => client.Locks.AcquireAsync($"semaphore/{name}/{slot}", RecipeNode.Long)));

    private static Task UntilWaitingAsync(KvClient client, KvLock held, int count) => Patiently.UntilAsync(
        async () => (await client.Locks.DescribeAsync(held.Name)).WaitingCount == count, "the claims are queued");
}
