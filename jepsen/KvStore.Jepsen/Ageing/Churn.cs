using KvStore.Client;
using KvStore.Client.Indexes;
using KvStore.Client.Locks;
using KvStore.Client.Recipes;

namespace KvStore.Jepsen.Ageing;

/// <summary>
/// One round of work that leaves as much live data as it found. Everything that it creates has a new name, so that
/// state which is kept per name accumulates.
/// </summary>
internal sealed class Churn(KvClient admin, IReadOnlyList<string> endpoints, int round, CancellationToken stop)
{
    private const string Keyspace = "app", Users = "user/";
    private const int Records = 400, Clients = 20;

    /// <summary>The number of removed fencing tokens that a group remembers, which is not a setting.</summary>
    private const int RemovedFencesMax = 4096;

    private static readonly TimeSpan TimeToLive = TimeSpan.FromSeconds(5);

    public static KvClient Connect(IReadOnlyList<string> endpoints) => KvClient.Create(endpoints,
        new KvClientOptions { DefaultKeyspace = Keyspace, Timeout = TimeSpan.FromMinutes(1) });

    public static async Task PrepareAsync(KvClient admin)
    {
        await admin.Keyspaces.CreateAsync(Keyspace);
        await admin.Indexes.CreateAsync(new(Users, "email", new KvIndexField("/email")) { IsUnique = true });
    }

    public async Task RunAsync()
    {
        var map = await admin.Cluster.MapAsync(stop);
        var home = map.Ranges.Single(range => range.Keyspace == Keyspace).Group;
        var away = map.Ranges.First(range => range.Keyspace == "default" && range.Group != home).Group;
        var parts = await admin.Cluster.SplitRangeAsync($"{Users}2",
            new KvSplitOptions { Keyspace = Keyspace, TargetGroup = away }, stop);
        if (round == 0) await FillRemovedFencesAsync();
        await Task.WhenAll(
            Parallel.ForAsync(0, Clients, stop, (number, _) => UseClientAsync(number)), UseIndexAsync(),
            UseKeyspaceAsync($"plain-{round}", new()), UseKeyspaceAsync($"etcd-{round}", new() { IsEtcd = true }));
        var returned = await admin.Cluster.MoveRangeAsync(parts[1].Id, home, stop);
        await MergeAsync(parts[0].Id, returned.Id);
    }

    /// <summary>The rounds would take more than an hour to fill this table, which would look like a leak.</summary>
    private Task FillRemovedFencesAsync() => Parallel.ForAsync(0, RemovedFencesMax,
        new ParallelOptions { MaxDegreeOfParallelism = 64, CancellationToken = stop }, async (number, _) =>
        {
            // The nodes have just started, and may answer too slowly for the default TTL.
            var options = new KvLockOptions { TimeToLive = TimeSpan.FromMinutes(10) };
            await using var held = await admin.Locks.AcquireAsync($"f-{number}", options, stop);
            await admin.DeleteAsync("worker/", new KvWriteOptions { Fence = held.Fence }, stop);
        });

    private async ValueTask UseClientAsync(int number)
    {
        var name = $"{round}-{number}";
        await using var client = Connect(endpoints);
        await Task.WhenAll(Enumerable.Range(0, Records / Clients).Select(async i => await client.PutAsync(
            $"{Users}{i * Clients + number}", Document($"{name}-{i}"), cancellationToken: stop)));
        await client.RunAsync(async tx =>
        {
            await tx.IncrementAsync($"account/{number}", 1);
            await tx.IncrementAsync($"wallet/{number}", -1);
        }, cancellationToken: stop);

        var snapshot = await client.SnapshotAsync($"worker/{name}", cancellationToken: stop);
        await using var lease = await client.Leases.GrantAsync(TimeSpan.FromMinutes(1), cancellationToken: stop);
        await using var held = await client.Locks.AcquireAsync(name, cancellationToken: stop);
        await client.PutAsync($"worker/{name}", "", new KvWriteOptions { Lease = lease.Id, Fence = held.Fence }, stop);
        await client.WatchAsync($"worker/{name}", new KvWatchOptions { ResumeFrom = snapshot.ResumeToken }, stop)
            .FirstAsync(batch => batch.Events.Count > 0, stop);
        await client.Leases.GrantUnattendedAsync(TimeToLive, cancellationToken: stop);
        await client.PutAsync($"token/{name}", "", new KvWriteOptions { TimeToLive = TimeToLive }, stop);

        var queue = new KvWorkQueue(client, "jobs");
        await queue.EnqueueAsync(name, stop);
        await using var job = await queue.TakeAsync(cancellationToken: stop);
        await job.CompleteAsync(stop);
    }

    private async Task UseIndexAsync()
    {
        await admin.Indexes.CreateAsync(new(Users, $"index-{round}", new KvIndexField("/email")), null, stop);
        await admin.Indexes.QueryAsync(Users, $"index-{round}", null, stop);
        await admin.Indexes.DropAsync(Users, $"index-{round}", stop);
    }

    private async Task UseKeyspaceAsync(string name, KvKeyspaceOptions options)
    {
        await admin.Keyspaces.CreateAsync(name, options, stop);
        await admin.Keyspace(name).PutAsync("key", Document(name), cancellationToken: stop);
        await admin.Keyspaces.DropAsync(name, cancellationToken: stop);
    }

    /// <summary>Merges two ranges as soon as the backups do not need their history.</summary>
    private async Task MergeAsync(ulong lower, ulong upper)
    {
        for (var attemptsLeft = 60; ; attemptsLeft--)
        {
            try
            {
                await admin.Cluster.MergeRangesAsync(lower, upper, KvMergeMode.DiscardHistory, stop);
                return;
            }
            catch (KvPreconditionFailedException) when (attemptsLeft > 0)
            {
                await Task.Delay(TimeSpan.FromSeconds(1), stop);
            }
        }
    }

    /// <summary>The padding makes the nodes take checkpoints and reclaim their logs several times per run.</summary>
    private static string Document(string name) => $$"""{"email":"{{name}}@example.com"}""".PadRight(8 << 10);
}
