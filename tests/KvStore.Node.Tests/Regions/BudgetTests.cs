using KvStore.Node.Calls;
using KvStore.Node.Locks;
using KvStore.Node.Watches;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Protos.Commands;
using static KvStore.Node.Tests.Regions.DistantCluster;
using Txn = KvStore.Node.Tests.StateMachine.Transactions.Txn;

namespace KvStore.Node.Tests.Regions;

/// <summary>
/// Each operation costs only the round trips that it needs (docs/internals/decisions/regions.md). The callers are on
/// the nodes, so the round trip from a client is zero.
/// </summary>
public sealed class BudgetTests : IDisposable
{
    private const string Lock = "reports";
    private const int Samples = 5;

    private readonly DistantCluster _cluster = new(VirtualCluster.WithLeaseReads);
    private readonly List<string> _overruns = [];

    private VirtualCluster World => _cluster.World;

    private KvNode Leader => _cluster.Leader.Node;

    public void Dispose() => _cluster.Dispose();

    [Theory]
    [InlineData(0)]
    [InlineData(200)]
    [Trait("Category", "Long")]
    public void Every_operation_keeps_its_budget(int backgroundCallsPerSecond)
    {
        Assert.NotEqual(_cluster.GroupOf("a"), _cluster.GroupOf("h"));
        if (backgroundCallsPerSecond > 0) _ = LoadAsync(TimeSpan.FromSeconds(1) / backgroundCallsPerSecond);

        Check("put", ToQuorum, () => _cluster.PutAsync("a"));
        Check("transaction in one group", ToQuorum, () => CommitAsync("a", "a2"));
        Check("transaction over two groups", 3 * ToQuorum, () => CommitAsync("a", "h"));
        Check("linearizable get", TimeSpan.Zero, Get(ReadConsistency.Linearizable, _cluster.Leader));
        Check("follower get at the leader", TimeSpan.Zero, Get(ReadConsistency.Follower, _cluster.Leader));
        Check("follower get", ToFar, Get(ReadConsistency.Follower, _cluster.Far));
        Check("put and follower get", ToQuorum + ToFar, async () =>
        {
            await _cluster.PutAsync("a");
            await Get(ReadConsistency.Follower, _cluster.Far)();
        });
        Check("bounded get", TimeSpan.Zero, Get(ReadConsistency.Bounded, _cluster.Far));
        Check("stale get", TimeSpan.Zero, Get(ReadConsistency.Stale, _cluster.Far));
        Check("quorum get", ToQuorum, Get(ReadConsistency.Quorum, _cluster.Leader));
        CheckMedian("watch event", ToFar / 2, WatchEventAsync);
        CheckMedian("lock handover", ToQuorum, HandOverAsync);

        Assert.True(_overruns.Count == 0, string.Join('\n', _overruns));
    }

    [Fact]
    public void Callers_that_wait_for_their_puts_fill_the_link()
    {
        const int Callers = 256, Rounds = 10;
        var began = World.Clock.Now;

        World.Run(Task.WhenAll(Enumerable.Range(0, Callers).Select(async caller =>
        {
            await World.DelayAsync(ToQuorum * caller / Callers);
            for (var i = 0; i < Rounds; i++) await _cluster.PutAsync($"a{caller}");
        })));

        Assert.InRange(World.Clock.Now - began, Rounds * ToQuorum, (Rounds + 1) * ToQuorum * 1.1);
    }

    private Func<Task> Get(ReadConsistency consistency, VirtualNode at) =>
        () => _cluster.GetAsync("a/quiet", consistency, at);

    private void Check(string name, TimeSpan budget, Func<Task> operation) =>
        CheckMedian(name, budget, () => _cluster.TimeAsync(operation));

    private void CheckMedian(string name, TimeSpan budget, Func<Task<TimeSpan>> sample)
    {
        var times = new List<TimeSpan>();
        for (var i = 0; i < Samples; i++)
        {
            World.RunFor(World.Random.Between(TimeSpan.Zero, ToQuorum));
            times.Add(World.Run(sample()));
        }
        var median = times.Order().ElementAt(Samples / 2);
        if (median > budget * 1.05 + TimeSpan.FromMilliseconds(3))
            _overruns.Add($"{name}: {median.TotalMilliseconds} ms, with a budget of {budget.TotalMilliseconds} ms");
    }

    /// <summary>
    /// Generates background load without waiting for responses: puts to two groups, follower reads and quorum reads.
    /// </summary>
    private async Task LoadAsync(TimeSpan interval)
    {
        while (true)
        {
            _ = _cluster.PutAsync("a/load");
            _ = _cluster.PutAsync("h/load");
            _ = _cluster.GetAsync("a/load", ReadConsistency.Follower, _cluster.Far);
            _ = _cluster.GetAsync("a/load", ReadConsistency.Quorum, _cluster.Leader);
            await World.DelayAsync(World.Random.Between(TimeSpan.Zero, 2 * interval));
        }
    }

    private async Task CommitAsync(string first, string second)
    {
        var transaction = Txn.Of([Txn.Put(first, "1"), Txn.Put(second, "1")]);
        transaction.AcrossRanges = true;
        var command = new Command { Transaction = transaction };
        Assert.Equal(CommandStatus.Ok,
            (await World.Propose(_cluster.Leader, _cluster.RangeOf(first), command))[0].Status);
    }

    private async Task<TimeSpan> WatchEventAsync()
    {
        var (sink, route) = (new FirstEvent(), HandOffs.MovingCluster.RouteOf(_cluster.RangeOf("a")));
        var query = new WatchQuery(route, "a"u8.ToArray(), "a\0"u8.ToArray(), From: null);
        var watch = await _cluster.Far.Node.Watches.OpenAsync(query, sink, CancellationToken.None);
        sink.OnBatchAvailable(watch);
        await _cluster.PutAsync("a");
        var time = await _cluster.TimeAsync(() => sink.Arrived);
        watch.Cancel();
        return time;
    }

    private async Task<TimeSpan> HandOverAsync()
    {
        var (first, second) = (GrantAsync(), await GrantAsync());
        var held = await ClaimAsync(await first);
        var waiting = ClaimAsync(second);
        await World.DelayAsync(ToFar);
        var released = ReleaseAsync(held.Token);
        var time = await _cluster.TimeAsync(() => waiting);
        Assert.True(await released);
        await ReleaseAsync((await waiting).Token);
        return time;
    }

    private async Task<LeaseId> GrantAsync()
    {
        var command = new GroupCommand { GrantLease = new GrantLease { TimeToLiveUs = 60_000_000 } };
        var granted = await AnswerAsync<CommandResult>(done => Leader.Writes.Propose(Leader.Locks.HomeOf(Lock)!.Value,
            command, World.SoonEnough, CallRetry.UntilAnswered, (_, result, error) => done(result, error)));
        return new LeaseId((ulong)granted.Number);
    }

    private Task<LockClaimResult> ClaimAsync(LeaseId lease) =>
        AnswerAsync<LockClaimResult>(done =>
            Leader.Locks.Acquire(new LockAcquisition(Lock, lease), World.SoonEnough, done));

    private Task<bool> ReleaseAsync(ulong token) =>
        AnswerAsync<bool>(done => Leader.Locks.Release(Lock, token, World.SoonEnough, done));

    private static Task<T> AnswerAsync<T>(Action<Action<T, NodeError?>> call)
    {
        var answer = new TaskCompletionSource<T>(TaskCreationOptions.RunContinuationsAsynchronously);
        call((result, error) =>
        {
            if (error is null) answer.SetResult(result);
            else answer.SetException(new NodeException(error));
        });
        return answer.Task;
    }

    private sealed class FirstEvent : IWatchSink
    {
        private readonly TaskCompletionSource _arrived = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public Task Arrived => _arrived.Task;

        public void OnBatchAvailable(Watch watch)
        {
            while (watch.TryTake(out var batch))
                if (batch.Kind == WatchBatchKind.Events) _arrived.TrySetResult();
        }
    }
}
