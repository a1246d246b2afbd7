using KvStore.Client;

namespace KvStore.Cli.Commands;

/// <summary>Waits until a node has been drained or removed, and reports the progress.</summary>
internal sealed class NodeRemovalWait(KvClient client, CommandContext context, ulong node)
{
    private static readonly TimeSpan LookInterval = TimeSpan.FromMilliseconds(500);
    /// <summary>The interval at which progress is reported while the reasons for waiting stay the same.</summary>
    private static readonly TimeSpan TellInterval = TimeSpan.FromSeconds(10);

    private KvClusterMap? _newest;

    public async Task<ExitCode> DrainedAsync(CancellationToken cancellationToken)
    {
        Cli.SlowCommandNotice.Silenced = true;
        var progress = new DrainProgress(node);
        var time = TimeProvider.System;
        var obstacles = new ObstacleTimeout($"node drain {node}", time);
        var (begin, toldAt, told) = (time.GetTimestamp(), 0L, "");
        while (true)
        {
            var map = await MapAsync(cancellationToken);
            switch (map.Nodes.FirstOrDefault(each => each.Id == node))
            {
                case null:
                    return Say($"node {node} has left the cluster", ExitCode.Ok);
                case { State: KvNodeState.Draining or KvNodeState.Leaving }:
                    break;
                case not null when told.Length == 0 && time.GetElapsedTime(begin) < TellInterval:
                    // The node that returned the map has not applied the drain yet.
                    await Task.Delay(LookInterval, cancellationToken);
                    continue;
                default:
                    return Say($"node {node} is no longer draining: the drain was cancelled", ExitCode.Error);
            }
            var states = await NodeStates.AskAsync(client, map, cancellationToken);
            var reasons = progress.Reasons(map, states);
            if (reasons.Length == 0)
                return Say($"node {node} is empty; to remove it from the cluster, run: kvctl node remove {node}",
                    ExitCode.Ok);
            obstacles.Observe(new Obstacles(map, states).ToDrain(node));
            var extent = progress.Extent(map, states, time.GetElapsedTime(begin), time.GetLocalNow());
            if (reasons != told || time.GetElapsedTime(toldAt) >= TellInterval)
            {
                Say($"{extent}: {reasons}", ExitCode.Ok);
                (toldAt, told) = (time.GetTimestamp(), reasons);
            }
            await Task.Delay(LookInterval, cancellationToken);
        }
    }

    public async Task<ExitCode> GoneAsync(CancellationToken cancellationToken)
    {
        Cli.SlowCommandNotice.Silenced = true;
        string? told = null;
        var obstacles = new ObstacleTimeout($"node remove {node}", TimeProvider.System);
        var begin = TimeProvider.System.GetTimestamp();
        while (await MapAsync(cancellationToken) is var map
            && map.Nodes.FirstOrDefault(each => each.Id == node) is { } known)
        {
            // Allow some time, because the node that returned the map may not have applied the removal yet.
            if (known.State != KvNodeState.Leaving && TimeProvider.System.GetElapsedTime(begin) >= TellInterval)
                return Say($"node {node} stays in the cluster: its removal was cancelled", ExitCode.Error);
            var states = await NodeStates.AskAsync(client, map, cancellationToken);
            obstacles.Observe(new Obstacles(map, states).ToRemove(node));
            if (new DrainProgress(node).RemovalBlocker(map, states) is { } reason && reason != told)
                Say(told = reason, ExitCode.Ok);
            await Task.Delay(LookInterval, cancellationToken);
        }
        return Say($"node {node} has left the cluster: you can stop its process and delete its data", ExitCode.Ok);
    }

    /// <summary>
    /// Returns the newest map seen so far, because a node that has left the cluster keeps returning its outdated map.
    /// </summary>
    private async Task<KvClusterMap> MapAsync(CancellationToken cancellationToken)
    {
        var map = await client.Cluster.MapAsync(cancellationToken);
        return _newest = _newest is { } known && known.Revision > map.Revision ? known : map;
    }

    private ExitCode Say(string line, ExitCode code)
    {
        context.Console.Error.WriteLine($"kvctl: {line}");
        return code;
    }
}
