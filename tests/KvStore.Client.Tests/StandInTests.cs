using KvStore.Client.Elections;
using KvStore.Client.Leases;
using KvStore.Client.Locks;
using KvStore.Client.Recipes;
using KvStore.Client.Transactions;

namespace KvStore.Client.Tests;

/// <summary>
/// Users can test code that takes an <see cref="IKvClient"/> without a cluster, with a fake of their own.
/// </summary>
public sealed class StandInTests
{
    [Fact]
    public async Task Code_that_takes_the_interface_runs_without_a_cluster()
    {
        var released = 0;
        await using IKvClient client = new Stand { Lock = new KvLock("orders", 5, released: () => released++) };
        Assert.Equal(5UL, await PlaceAsync(client, CancellationToken.None));
        Assert.Equal(1, released);
        Assert.Equal("3 apples", await client.GetStringAsync("order/1"));
        var refused =
            await Assert.ThrowsAsync<KvUnavailableException>(
                async () => await client.DeleteAsync("order/1", CancellationToken.None));
        Assert.True(refused is { IsTransient: true, OutcomeUnknown: true });
        await foreach (var batch in client.WatchAsync("order/", CancellationToken.None))
            Assert.Equal((9UL, "order/1"), (batch.Revision, batch.Events[0].KeyText));
        Assert.True((await client.Transaction().Then(KvOperation.Put("order/2", "1 pear")).CommitAsync()).Succeeded);
    }

    [Fact]
    public async Task A_lease_that_a_test_makes_is_lost_when_the_test_says_so()
    {
        using var lost = new CancellationTokenSource();
        await using var lease = new KvLease(new KvLeaseId(1), TimeSpan.FromSeconds(9), lost.Token);
        Assert.Equal(TimeSpan.FromSeconds(9), lease.SafeFor);
        await lost.CancelAsync();
        Assert.True(lease.Lost.IsCancellationRequested);
        Assert.Equal(TimeSpan.Zero, lease.SafeFor);
    }

    [Fact]
    public async Task A_recipe_that_takes_locks_refuses_a_fake_when_it_is_used()
    {
        await using IKvClient client = new Stand { Lock = new KvLock("lost", 1, lost: new(canceled: true)) };
        var semaphore = new KvSemaphore(client, "reports", permits: 1);
        var queue = new KvWorkQueue(client, "mails");
        var scheduler = new KvScheduler(client, "billing");
        await using var ids = new KvUniqueIds(client, "orders");
        Func<Task>[] uses =
        [
            () => semaphore.AcquireAsync(), () => queue.TakeAsync(), () => scheduler.TakeAsync(),
            () => ids.NextAsync().AsTask(),
        ];

        foreach (var use in uses)
        {
            var refusal = await Assert.ThrowsAsync<NotSupportedException>(use);
            Assert.Contains("Stand does not forward Transaction()", refusal.Message, StringComparison.Ordinal);
        }
    }

    private static async Task<ulong> PlaceAsync(IKvClient client, CancellationToken cancellationToken)
    {
        await using var held = await client.Locks.AcquireAsync("orders", cancellationToken);
        await client.PutAsync("order/1", "3 apples", new KvWriteOptions { Fence = held }, cancellationToken);
        return held.FencingToken;
    }

    private sealed class Stand : IKvClient, IKvLocks
    {
        private readonly Dictionary<KvBytes, KvBytes> _values = [];

        public required KvLock Lock { get; init; }

        public IKvLocks Locks => this;

        public IKvCluster Cluster => throw new NotSupportedException();

        public IKvLeases Leases => throw new NotSupportedException();

        public Users.IKvUsers Users => throw new NotSupportedException();

        public Users.IKvRoles Roles => throw new NotSupportedException();

        public IKvElections Elections => throw new NotSupportedException();

        public IKvKeyspace Keyspace(string name) => throw new NotSupportedException();

        public Task<KvLock> AcquireAsync(string name, KvLockOptions? options, CancellationToken cancellationToken) =>
            Task.FromResult(Lock);

        public Task<KvLock?> TryAcquireAsync(string name, KvLockOptions? options,
            CancellationToken cancellationToken) => Task.FromResult<KvLock?>(null);

        public Task<KvLockDescription> DescribeAsync(string name, int waitingMax,
            CancellationToken cancellationToken) => throw new NotSupportedException();

        public ValueTask<KvEntry?> GetAsync(KvBytes key, KvReadOptions? options, CancellationToken cancellationToken) =>
            new(_values.TryGetValue(key, out var value) ? new KvEntry(key, value, 1, 1, 1, default) : null);

        public ValueTask<PutResult> PutAsync(KvBytes key, KvBytes value, KvWriteOptions? options,
            CancellationToken cancellationToken)
        {
            _values[key] = value;
            return new(new PutResult(1));
        }

        public ValueTask<DeleteResult> DeleteAsync(KvBytes key, KvWriteOptions? options,
            CancellationToken cancellationToken) => throw new KvUnavailableException("no quorum", KvOutcome.Unknown);

        public ValueTask<CompareAndSwapResult> CompareAndSwapAsync(KvBytes key, KvExpectation expected, KvBytes value,
            KvWriteOptions? options, CancellationToken cancellationToken) => throw new NotSupportedException();

        public ValueTask<CompareAndSwapResult> CompareAndDeleteAsync(KvBytes key, KvExpectation expected,
            KvWriteOptions? options, CancellationToken cancellationToken) => throw new NotSupportedException();

        public ValueTask<IncrementResult> IncrementAsync(KvBytes key, long delta, KvWriteOptions? options,
            CancellationToken cancellationToken) => throw new NotSupportedException();

        public IAsyncEnumerable<KvEntry> ScanAsync(KvRange range, KvScanOptions? options,
            CancellationToken cancellationToken) => throw new NotSupportedException();

        public Task<long> CountAsync(KvRange range, KvScanOptions? options, CancellationToken cancellationToken) =>
            throw new NotSupportedException();

        public IAsyncEnumerable<KvWatchBatch> WatchAsync(KvRange range, KvWatchOptions? options,
            CancellationToken cancellationToken) =>
            new[] { new KvWatchBatch(
                [new KvWatchEvent(KvWatchEventKind.Put, new KvEntry("order/1", "3 apples", 9, 9, 1, default),
                    null)]) }.ToAsyncEnumerable();

        public KvTransaction Transaction() =>
            new((_, _) => new(new KvTransactionResult(true, 2, [new KvPutResult(null)])));

        public void Dispose()
        {
        }

        public ValueTask DisposeAsync() => ValueTask.CompletedTask;
    }
}
