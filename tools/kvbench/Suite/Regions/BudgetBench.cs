using System.Diagnostics;
using KvStore.Client;
using KvStore.Client.Transactions;

namespace KvStore.Bench.Suite.Regions;

/// <summary>
/// Measures the median latency of each operation from one region, and compares it with the operation's budget: the
/// network round trips that it should need. Reaching a quorum costs the leader one round trip. Every region has a
/// replica, so a read from the nearest replica costs no round trip between regions.
/// </summary>
internal sealed class BudgetBench(RegionCluster cluster, Sizes options, string region,
    CancellationToken interrupted)
{
    private const int SamplesMin = 5;
    private const double Factor = 1.15, AllowanceMilliseconds = 3;
    private static readonly TimeSpan RoundTrip = RegionLayout.Distant.RoundTrip;

    /// <summary>
    /// The pause between samples, so that measuring a fast operation does not put the cluster under load.
    /// </summary>
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(5);
    private static readonly TimeSpan HangAfter = TimeSpan.FromSeconds(60);

    private readonly string _key = $"{cluster.Prefixes[0]}budget";
    private readonly TimeSpan _toLeader = region == RegionLayout.Home ? TimeSpan.Zero : RoundTrip;

    public async Task<List<TargetResult>> RunAsync()
    {
        await using var client = await cluster.ConnectFromAsync(region);
        await client.PutAsync(_key, "", null, interrupted);
        (string Name, TimeSpan Budget, Func<Task<double>> Median)[] operations =
        [
            ("put", _toLeader + RoundTrip, () => MedianOfCallAsync(() => client.PutAsync(_key, "").AsTask())),
            ("transaction in one group", _toLeader + RoundTrip, () => CommitAsync(client, cluster.Prefixes[0])),
            ("transaction over two groups", _toLeader + (3 * RoundTrip),
                () => CommitAsync(client, cluster.Prefixes[1])),
            ("linearizable get", _toLeader, () => GetAsync(client, KvConsistency.Linearizable)),
            ("follower get", _toLeader, () => GetAsync(client, KvConsistency.Follower)),
            ("bounded get", TimeSpan.Zero, () => GetAsync(client, KvConsistency.Bounded)),
            ("stale get", TimeSpan.Zero, () => GetAsync(client, KvConsistency.Stale)),
            ("watch event after the commit", _toLeader / 2, () => WatchAsync(client)),
            ("lock handover", _toLeader + RoundTrip, () => HandOverAsync(client)),
        ];
        List<TargetResult> results = [];
        foreach (var (name, budget, median) in operations)
        {
            var (idle, loaded) = (await median(), 0.0);
            var load = await cluster.RunUnderLoadAsync(options.Rate, async () => loaded = await median());
            if (load.Fault is { } fault) throw new BenchException($"The background load failed: {fault}");
            var limit = (Factor * budget.TotalMilliseconds) + AllowanceMilliseconds;
            results.Add(new($"{name} from {region}", $"p50 {idle:N1} ms idle, {loaded:N1} ms under load", null,
                $"at most {limit:N1} ms (budget {budget.TotalMilliseconds:N0} ms)", Math.Max(idle, loaded) <= limit));
            Console.Error.WriteLine($"  {results[^1].Load}: {results[^1].Measured}");
        }
        return results;
    }

    private Task<double> CommitAsync(KvClient client, string secondPrefix) => MedianOfCallAsync(() =>
    {
        var transaction = secondPrefix == cluster.Prefixes[0] ? client.Transaction()
            : client.Transaction().AcrossRanges();
        return transaction.Then(KvOperation.Put(_key, ""), KvOperation.Put($"{secondPrefix}second", ""))
            .CommitAsync(cancellationToken: interrupted).AsTask();
    });

    private Task<double> GetAsync(KvClient client, KvConsistency consistency) => MedianOfCallAsync(async () =>
    {
        if (await client.GetAsync(_key, new KvReadOptions { Consistency = consistency }, interrupted) is null)
            throw new BenchException($"A {consistency} get did not find the key {_key}.");
    });

    /// <summary>
    /// Measures the time from a commit until a watch delivers its event. The writer has no simulated delay to the
    /// leader, so the return of its put marks the time of the commit.
    /// </summary>
    private async Task<double> WatchAsync(KvClient client)
    {
        using var limit = LimitForOneMedian();
        await using var batches = client.WatchAsync(KvRange.Prefix(_key),
            new KvWatchOptions { Bookmarks = KvWatchBookmarks.Deliver }, limit.Token).GetAsyncEnumerator(limit.Token);
        // The first bookmark shows that the watch is open.
        await batches.MoveNextAsync();
        return await MedianAsync(async () =>
        {
            var revision = (await cluster.Admin.PutAsync(_key, "", null, limit.Token)).Revision;
            var clock = Stopwatch.StartNew();
            while (await batches.MoveNextAsync())
                if (batches.Current.Events.Any(change => change.Revision == revision)) return clock.Elapsed;
            throw new BenchException($"The watch was closed before it delivered revision {revision}.");
        });
    }

    /// <summary>Measures from the holder's call to release the lock until a waiter in its region holds it.</summary>
    private async Task<double> HandOverAsync(KvClient client)
    {
        const string name = "budget";
        using var limit = LimitForOneMedian();
        await using var other = await cluster.ConnectFromAsync(region);
        var (holder, waiter) = (client, other);
        var held = await holder.Locks.AcquireAsync(name, null, limit.Token);
        var median = await MedianAsync(async () =>
        {
            var waiting = waiter.Locks.AcquireAsync(name, null, limit.Token);
            await cluster.WaitForAsync("the lock's waiter", async () => waiting.IsCompleted
                || (await cluster.Admin.Locks.DescribeAsync(name, limit.Token)).WaitingCount > 0);
            var clock = Stopwatch.StartNew();
            var releasing = held.ReleaseAsync(limit.Token);
            held = await waiting;
            var time = clock.Elapsed;
            await releasing;
            (holder, waiter) = (waiter, holder);
            return time;
        });
        await held.ReleaseAsync(limit.Token);
        return median;
    }

    /// <summary>
    /// Returns a time limit for measuring one median, because watches and lock acquisitions have no timeout of their
    /// own.
    /// </summary>
    private CancellationTokenSource LimitForOneMedian()
    {
        var limit = CancellationTokenSource.CreateLinkedTokenSource(interrupted);
        limit.CancelAfter(TimeSpan.FromSeconds(options.Seconds) + HangAfter);
        return limit;
    }

    private Task<double> MedianOfCallAsync(Func<Task> call) => MedianAsync(async () =>
    {
        var clock = Stopwatch.StartNew();
        await call();
        return clock.Elapsed;
    });

    /// <summary>Returns the median in milliseconds. The first sample is a warm-up.</summary>
    private async Task<double> MedianAsync(Func<Task<TimeSpan>> sample)
    {
        var clock = Stopwatch.StartNew();
        await sample();
        List<double> samples = [];
        while (samples.Count < SamplesMin || clock.Elapsed.TotalSeconds < options.Seconds)
        {
            await Task.Delay(Pause, interrupted);
            samples.Add((await sample()).TotalMilliseconds);
        }
        return BenchTable.Median(samples);
    }
}
