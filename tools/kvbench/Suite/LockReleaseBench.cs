using System.Diagnostics;
using KvStore.Client;
using KvStore.Client.Transactions;

namespace KvStore.Bench.Suite;

/// <summary>
/// Kills the leader of the coordinating group while transactions across two groups are open, stops their callers, and
/// measures how long plain puts to their keys then take. The leader of the other group is on a surviving node, so only
/// a key lock can delay a put in that group.
/// </summary>
internal sealed class LockReleaseBench(LocalCluster cluster, string[] endpoints, CancellationToken interrupted)
{
    private const int Callers = 32, AttemptsMax = 3;
    private const string CoordinatorPrefix = "b-open/", ParticipantPrefix = "j-open/";
    private static readonly TimeSpan LoadTime = TimeSpan.FromSeconds(0.5);

    /// <summary>
    /// A put that takes longer than this is counted as having waited for a key lock. The lock is released only after an
    /// election, which always takes longer than this.
    /// </summary>
    private static readonly TimeSpan UnlockedPutMax = TimeSpan.FromMilliseconds(150);

    /// <returns>Null if no kill left a key locked.</returns>
    public async Task<LockRelease?> RunAsync()
    {
        for (var attempt = 1; attempt <= AttemptsMax; attempt++)
        {
            cluster.PlaceLeaders(LeaderPlacement.Spread);
            var (release, victim) = await KillAsync();
            Console.Error.WriteLine($"  killed node {victim}: {release}");
            if (release.LockedKeys > 0) return release;
            cluster.Local("restart", victim);
        }
        return null;
    }

    private async Task<(LockRelease Release, int Victim)> KillAsync()
    {
        // Unary calls do not wait for each other, and short pauses between retries keep the measurement precise.
        await using var probe = await KvClient.ConnectAsync(endpoints, new KvClientOptions
        {
            Transport = KvTransport.Unary, BackoffMax = TimeSpan.FromMilliseconds(50),
            Timeout = TimeSpan.FromSeconds(30),
        }, interrupted);
        var victim = await FindCoordinatorLeaderAsync(probe);
        using var process = cluster.Nodes().ElementAt(victim - 1);
        await PutAllAsync(probe, Stopwatch.StartNew());

        await using var client = await KvClient.ConnectAsync(endpoints, null, interrupted);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(interrupted);
        var load = Task.WhenAll(Enumerable.Range(0, Callers).Select(caller => LoadAsync(client, caller, stop.Token)));
        await Task.Delay(LoadTime, interrupted);
        var sinceKill = Stopwatch.StartNew();
        process.Kill();
        await stop.CancelAsync();
        var release = await PutAllAsync(probe, sinceKill);
        await load;
        return (release, victim);
    }

    private async Task<int> FindCoordinatorLeaderAsync(KvClient client)
    {
        var map = await client.Cluster.MapAsync(interrupted);
        var (coordinator, participant) = (LeaderOf(CoordinatorPrefix), LeaderOf(ParticipantPrefix));
        return coordinator != 0 && coordinator != participant ? (int)coordinator
            : throw new BenchException("The two groups of the transactions must have different leaders.");

        ulong LeaderOf(KvBytes key)
        {
            var range = map.Ranges.Last(
                r => r.Keyspace == "default" && r.Keys.Start.Memory.Span.SequenceCompareTo(key.Memory.Span) <= 0);
            return map.Groups.First(group => group.Id == range.Group).Leader;
        }
    }

    private static async Task LoadAsync(KvClient client, int caller, CancellationToken stop)
    {
        try
        {
            while (true)
            {
                await client.Transaction().AcrossRanges()
                    .Then(KvOperation.Put(CoordinatorPrefix + caller, ""),
                        KvOperation.Put(ParticipantPrefix + caller, ""))
                    .CommitAsync(cancellationToken: stop);
            }
        }
        catch (Exception e) when (e is OperationCanceledException or KvException && stop.IsCancellationRequested)
        {
            // The caller abandons its transaction, so that the cluster has to settle it alone.
        }
    }

    private async Task<LockRelease> PutAllAsync(KvClient probe, Stopwatch sinceKill)
    {
        var coordinator = Task.WhenAll(Enumerable.Range(0, Callers).Select(i => PutAsync(CoordinatorPrefix + i)));
        var participant = await Task.WhenAll(Enumerable.Range(0, Callers).Select(i => PutAsync(ParticipantPrefix + i)));
        await coordinator;
        return new LockRelease(sinceKill.Elapsed, participant.Count(time => time > UnlockedPutMax));

        async Task<TimeSpan> PutAsync(string key)
        {
            await probe.PutAsync(key, "", cancellationToken: interrupted);
            return sinceKill.Elapsed;
        }
    }
}
