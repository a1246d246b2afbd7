using KvStore.Client;

namespace KvStore.Jepsen.Nemeses;

/// <summary>Drains and undrains a node, or wipes and replaces it, while clients are running.</summary>
internal sealed class MembershipNemesis : INemesis
{
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan AskTimeout = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan UndoTime = TimeSpan.FromMinutes(2);

    public string Name => "membership";

    public string Summary => "drain and undrain a node, or wipe and replace it";

    public bool MovesReplicas => true;

    public async Task StrikeAsync(NemesisContext context)
    {
        var victim = context.Some(1)[0];
        if (context.Random.Next(2) == 0) await DrainAsync(context, victim);
        else await LoseDiskAsync(context, victim);
    }

    private async Task DrainAsync(NemesisContext context, int victim)
    {
        var fault = context.Log.Begin(Name, $"drain node {victim + 1}");
        if (await TryAsync(context, cluster => cluster.DrainNodeAsync((ulong)victim + 1)))
            await UntilAsync(context, map => Task.FromResult(map.Groups.All(
                group => group.Id == 0 || group.Replicas.All(replica => replica.Node != (ulong)victim + 1))));
        await RetryUntilDoneAsync(context, cluster => cluster.UndrainNodeAsync((ulong)victim + 1));
        context.Log.End(fault);
    }

    /// <summary>Wipes and replaces a node, but only after every group has all of its replicas again.</summary>
    private async Task LoseDiskAsync(NemesisContext context, int victim)
    {
        using var claim = await context.ClaimAsync(victim);
        if (!await UntilAsync(context, map => IsWholeAsync(context, map))) return;
        var fault = context.Log.Begin(Name, $"node {victim + 1} loses its disk and is replaced");
        var node = context.Cluster.Nodes[victim];
        node.Kill();
        foreach (var entry in new DirectoryInfo(context.Cluster.Disks[victim].DataDirectory).EnumerateFileSystemInfos())
        {
            if (entry is DirectoryInfo directory) directory.Delete(recursive: true);
            else entry.Delete();
        }
        node.Start();
        await RetryUntilDoneAsync(context, async cluster =>
        {
            // Replace the node only if it has no replicas yet. An earlier attempt may have succeeded although its
            // response was lost.
            var status = await context.Leaders.StatusAsync(victim, AskTimeout);
            if (status is not { Replicas.Count: > 0 })
                await cluster.ReplaceNodeAsync((ulong)victim + 1);
        });
        await UntilAsync(context, map => IsWholeAsync(context, map));
        context.Log.End(fault);
    }

    /// <summary>
    /// Returns whether every replica in the cluster map is running. A replica that was lost with its disk stays in the
    /// map until it has been replaced.
    /// </summary>
    private static async Task<bool> IsWholeAsync(NemesisContext context, KvClusterMap map)
    {
        var statuses = await Task.WhenAll(Enumerable.Range(0, context.Nodes)
            .Select(node => context.Leaders.StatusAsync(node, AskTimeout)));
        var running = statuses.OfType<KvNodeStatus>().SelectMany(status => status.Replicas)
            .Where(replica => replica.Role != "stopped").Select(replica => (replica.Group, replica.Id)).ToHashSet();
        return map.Groups.All(group => group.Wanted.Count == 0 && group.Replicas.Count >= 3
            && group.Replicas.All(replica => running.Contains((group.Id, replica.Id))));
    }

    /// <summary>Waits until the condition holds. Returns false if the run is over first.</summary>
    private static async Task<bool> UntilAsync(NemesisContext context, Func<KvClusterMap, Task<bool>> condition)
    {
        while (!context.IsOver)
        {
            KvClusterMap? map = null;
            await TryAsync(context, async cluster => map = await cluster.MapAsync());
            if (map is not null && await condition(map)) return true;
            await Task.Delay(Pause);
        }
        return false;
    }

    /// <summary>
    /// Retries a call that reverts a fault, because other faults may block it. Throws after <see cref="UndoTime"/>.
    /// </summary>
    private static async Task RetryUntilDoneAsync(NemesisContext context, Func<KvCluster, Task> call)
    {
        var began = TimeProvider.System.GetTimestamp();
        while (!await TryAsync(context, call))
        {
            if (TimeProvider.System.GetElapsedTime(began) > UndoTime)
                throw new TimeoutException($"a membership change could not be undone within {UndoTime.TotalSeconds} s");
            await Task.Delay(Pause);
        }
    }

    private static async Task<bool> TryAsync(NemesisContext context, Func<KvCluster, Task> call)
    {
        try
        {
            await call(context.Client.Cluster);
            return true;
        }
        catch (KvException e) when (e.IsTransient || e is KvPreconditionFailedException)
        {
            // Another fault or an unfinished membership change blocked the call.
            return false;
        }
    }
}
