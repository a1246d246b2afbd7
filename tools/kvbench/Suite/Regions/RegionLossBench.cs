using System.Collections.Concurrent;
using System.Diagnostics;
using KvStore.Client;

namespace KvStore.Bench.Suite.Regions;

/// <summary>
/// Kills both nodes of the leaders' region while a client in another region writes new keys to every group, and then
/// starts them again.
/// </summary>
internal sealed class RegionLossBench(RegionCluster cluster, KvClient client, CancellationToken interrupted)
{
    private const int Callers = 16;
    private const string Infix = "loss/";
    private static readonly TimeSpan WarmUp = TimeSpan.FromSeconds(1), Outage = TimeSpan.FromSeconds(6);
    private static readonly TimeSpan ResumeMax = TimeSpan.FromSeconds(5), ReturnMax = TimeSpan.FromSeconds(10);

    private readonly ConcurrentQueue<string> _acknowledged = new();
    private long _writes;

    public static async Task<List<TargetResult>> RunAsync(Workspace workspace)
    {
        await using var cluster = await RegionCluster.StartAsync(workspace, RegionLayout.Distant with { Nodes = 5 });
        await using var client = await cluster.ConnectFromAsync(RegionLayout.Away);
        return await new RegionLossBench(cluster, client, workspace.Interrupted).MeasureAsync();
    }

    private async Task<List<TargetResult>> MeasureAsync()
    {
        var nodes = (await cluster.MapAsync()).Nodes.ToLookup(node => node.Region == RegionLayout.Home);
        var outage = await WriteDuringAsync(KillAsync(nodes[true]));
        var lost = await FindLostAsync();
        var returning = RestartAsync([.. nodes[true]], [.. nodes[false]]);
        await WriteDuringAsync(returning);
        lost.UnionWith(await FindLostAsync());
        var (resumed, (caughtUp, returned)) = (TimeSpan.FromMilliseconds(outage.Longest), await returning);
        const string load = "loss of the leaders' region";
        return
        [
            new($"{load}: acknowledged writes", $"{lost.Count:N0} of {_acknowledged.Count:N0} lost", null, "none lost",
                lost.Count == 0),
            new($"{load}: writes resume", $"after {resumed.TotalSeconds:N2} s", null,
                $"within {ResumeMax.TotalSeconds} s", resumed <= ResumeMax),
            new($"{load}: leaders return", $"{returned.TotalSeconds:N2} s after the region has caught up, which took "
                + $"{caughtUp.TotalSeconds:N2} s from the restart", null,
                $"within {ReturnMax.TotalSeconds} s", returned <= ReturnMax),
        ];
    }

    /// <summary>
    /// Writes new keys until <paramref name="work"/> completes. Every group always has a put in flight, so the slowest
    /// put shows the longest interruption.
    /// </summary>
    private async Task<LoadResult> WriteDuringAsync(Task work)
    {
        var load = await LoadDriver.RunClosedAsync(async caller =>
        {
            var prefix = cluster.Prefixes[caller % cluster.Prefixes.Length];
            var key = $"{prefix}{Infix}{Interlocked.Increment(ref _writes)}";
            await client.PutAsync(key, "");
            _acknowledged.Enqueue(key);
        }, Callers, work);
        return load.Fault is { } fault ? throw new BenchException($"A put failed: {fault}") : load;
    }

    private async Task KillAsync(IEnumerable<KvNode> nodes)
    {
        var processes = cluster.Processes.Nodes().ToList();
        await Task.Delay(WarmUp, interrupted);
        foreach (var node in nodes) processes[(int)node.Id - 1].Kill();
        foreach (var process in processes) process.Dispose();
        await Task.Delay(Outage, interrupted);
    }

    /// <summary>
    /// Restarts the killed nodes. Returns how long their region takes to catch up, and how much longer it takes to lead
    /// every data group again. The region has caught up when, in each group, one of its nodes has applied all entries
    /// that were committed before the restart.
    /// </summary>
    private async Task<(TimeSpan CaughtUp, TimeSpan Returned)> RestartAsync(KvNode[] killed, KvNode[] survivors)
    {
        var committed = (await cluster.StatusOfAsync(survivors)).SelectMany(status => status.Replicas)
            .Where(replica => replica.Group != 0).ToLookup(replica => replica.Group, replica => replica.CommitIndex);
        var clock = Stopwatch.StartNew();
        // The command returns only when the nodes are ready, which can be after they have caught up.
        var starting = Task.Run(() => cluster.Processes.Local("up", "--base-port", cluster.Processes.BasePort));
        try
        {
            await WaitForEveryGroupAsync("the region to catch up",
                replica => replica.AppliedIndex >= committed[replica.Group].Max());
            var caughtUp = clock.Elapsed;
            await WaitForEveryGroupAsync("the leaders to return", replica => replica.Role == "leader");
            return (caughtUp, clock.Elapsed - caughtUp);
        }
        finally
        {
            await starting;
        }

        Task WaitForEveryGroupAsync(string goal, Func<KvReplicaStatus, bool> isReached) =>
            cluster.WaitForAsync(goal, async () =>
            {
                if (starting.IsFaulted) await starting;
                var replicas = (await Task.WhenAll(killed.Select(ReplicasOfAsync))).SelectMany(each => each).ToList();
                return committed.All(group => replicas.Exists(each => each.Group == group.Key && isReached(each)));
            });
    }

    /// <summary>Returns the status of a node's replicas, or an empty list while the node is still starting.</summary>
    private async Task<IReadOnlyList<KvReplicaStatus>> ReplicasOfAsync(KvNode node)
    {
        try
        {
            return (await cluster.Admin.Cluster.StatusAsync(node.ClientAddress, interrupted)).Replicas;
        }
        catch (KvException e) when (e.IsTransient)
        {
            return [];
        }
    }

    private async Task<HashSet<string>> FindLostAsync()
    {
        var lost = _acknowledged.ToHashSet();
        foreach (var prefix in cluster.Prefixes)
            await foreach (var entry in client.ScanAsync(KvRange.Prefix(prefix + Infix), null, interrupted))
                lost.Remove(entry.Key.ToString());
        return lost;
    }
}
