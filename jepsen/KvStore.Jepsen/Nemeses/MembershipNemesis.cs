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

    public async Task StrikeAsync(Battlefield field)
    {
        var victim = field.Some(1)[0];
        if (field.Random.Next(2) == 0) await DrainAsync(field, victim).ConfigureAwait(false);
        else await LoseDiskAsync(field, victim).ConfigureAwait(false);
    }

    private async Task DrainAsync(Battlefield field, int victim)
    {
        var fault = field.Log.Begin(Name, $"drain node {victim + 1}");
        if (await TryAsync(field, cluster => cluster.DrainNodeAsync((ulong)victim + 1)).ConfigureAwait(false))
            await UntilAsync(field, map => Task.FromResult(map.Groups.All(
                group => group.Id == 0 || group.Replicas.All(replica => replica.Node != (ulong)victim + 1))))
                .ConfigureAwait(false);
        await InsistAsync(field, cluster => cluster.UndrainNodeAsync((ulong)victim + 1)).ConfigureAwait(false);
        field.Log.End(fault);
    }

    /// <summary>Wipes and replaces a node, but only after every group has all of its replicas again.</summary>
    private async Task LoseDiskAsync(Battlefield field, int victim)
    {
        using var claim = await field.ClaimAsync(victim).ConfigureAwait(false);
        if (!await UntilAsync(field, map => IsWholeAsync(field, map)).ConfigureAwait(false)) return;
        var fault = field.Log.Begin(Name, $"node {victim + 1} loses its disk and is replaced");
        var node = field.Cluster.Nodes[victim];
        node.Kill();
        foreach (var entry in new DirectoryInfo(field.Cluster.Disks[victim].DataDirectory).EnumerateFileSystemInfos())
        {
            if (entry is DirectoryInfo directory) directory.Delete(recursive: true);
            else entry.Delete();
        }
        node.Start();
        await InsistAsync(field, async cluster =>
        {
            // An earlier call may have replaced the node even though it received no response.
            var status = await field.Leaders.StatusAsync(victim, AskTimeout).ConfigureAwait(false);
            if (status is not { Replicas.Count: > 0 })
                await cluster.ReplaceNodeAsync((ulong)victim + 1).ConfigureAwait(false);
        }).ConfigureAwait(false);
        await UntilAsync(field, map => IsWholeAsync(field, map)).ConfigureAwait(false);
        field.Log.End(fault);
    }

    /// <summary>
    /// Returns whether every replica in the cluster map is running. A replica that was lost with its disk stays in the
    /// map until it has been replaced.
    /// </summary>
    private static async Task<bool> IsWholeAsync(Battlefield field, KvClusterMap map)
    {
        var statuses = await Task.WhenAll(Enumerable.Range(0, field.Nodes)
            .Select(node => field.Leaders.StatusAsync(node, AskTimeout))).ConfigureAwait(false);
        var running = statuses.OfType<KvNodeStatus>().SelectMany(status => status.Replicas)
            .Where(replica => replica.Role != "stopped").Select(replica => (replica.Group, replica.Id)).ToHashSet();
        return map.Groups.All(group => group.Wanted.Count == 0 && group.Replicas.Count >= 3
            && group.Replicas.All(replica => running.Contains((group.Id, replica.Id))));
    }

    /// <summary>Waits until the condition holds. Returns false if the run is over first.</summary>
    private static async Task<bool> UntilAsync(Battlefield field, Func<KvClusterMap, Task<bool>> condition)
    {
        while (!field.IsOver)
        {
            KvClusterMap? map = null;
            await TryAsync(field, async cluster => map = await cluster.MapAsync().ConfigureAwait(false))
                .ConfigureAwait(false);
            if (map is not null && await condition(map).ConfigureAwait(false)) return true;
            await Task.Delay(Pause).ConfigureAwait(false);
        }
        return false;
    }

    /// <summary>
    /// Retries a call that reverts a fault, because other faults may block it. Throws after <see cref="UndoTime"/>.
    /// </summary>
    private static async Task InsistAsync(Battlefield field, Func<KvCluster, Task> call)
    {
        var began = TimeProvider.System.GetTimestamp();
        while (!await TryAsync(field, call).ConfigureAwait(false))
        {
            if (TimeProvider.System.GetElapsedTime(began) > UndoTime)
                throw new TimeoutException($"a membership change could not be undone within {UndoTime.TotalSeconds} s");
            await Task.Delay(Pause).ConfigureAwait(false);
        }
    }

    private static async Task<bool> TryAsync(Battlefield field, Func<KvCluster, Task> call)
    {
        try
        {
            await call(field.Client.Cluster).ConfigureAwait(false);
            return true;
        }
        catch (KvException e) when (e.IsTransient || e is KvPreconditionFailedException)
        {
            // Another fault or an unfinished membership change blocked the call.
            return false;
        }
    }
}
