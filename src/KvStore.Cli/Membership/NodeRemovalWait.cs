using KvStore.Client;

namespace KvStore.Cli.Membership;

/// <summary>Waits until a node has been drained or removed. The caller reports the result and the next step.</summary>
internal sealed class NodeRemovalWait(KvClient client, ulong node, TextWriter progressLog)
{
    private static readonly TimeSpan LookInterval = TimeSpan.FromMilliseconds(500);
    /// <summary>The interval at which progress is reported while the reasons for waiting stay the same.</summary>
    private static readonly TimeSpan TellInterval = TimeSpan.FromSeconds(10);

    private KvClusterMap? _newest;

    /// <summary>The command that resumes an aborted wait, if it is not a command of kvctl.</summary>
    public string? ResumeCommand { get; init; }

    /// <summary>Returns whether the node is still a member of the cluster.</summary>
    /// <exception cref="CommandException">The drain was cancelled or cannot finish.</exception>
    public async Task<bool> DrainedAsync(CancellationToken cancellationToken)
    {
        var progress = new DrainProgress(node);
        var time = Ambient.Time;
        var obstacles = new BlockedOperationTimeout($"node drain {node}", time, ResumeCommand);
        var (begin, toldAt, told) = (time.GetTimestamp(), 0L, "");
        while (true)
        {
            var map = await MapAsync(cancellationToken);
            switch (map.Nodes.FirstOrDefault(each => each.Id == node))
            {
                case null:
                    return false;
                case { State: KvNodeState.Draining or KvNodeState.Leaving }:
                    break;
                case not null when told.Length == 0 && time.GetElapsedTime(begin) < TellInterval:
                    // The node that returned the map has not applied the drain yet.
                    await Ambient.Delay(LookInterval, cancellationToken);
                    continue;
                default:
                    throw new CommandException(ExitCode.Error,
                        $"node {node} is no longer draining: the drain was cancelled");
            }
            var states = await NodeStates.AskAsync(client, map, cancellationToken);
            var reasons = progress.Reasons(map, states);
            if (reasons.Length == 0) return true;
            obstacles.Observe(new Obstacles(map, states).ToDrain(node));
            var extent = progress.Extent(map, states, time.GetElapsedTime(begin), time.GetLocalNow());
            if (reasons != told || time.GetElapsedTime(toldAt) >= TellInterval)
            {
                progressLog.WriteLine($"kvctl: {extent}: {reasons}");
                (toldAt, told) = (time.GetTimestamp(), reasons);
            }
            await Ambient.Delay(LookInterval, cancellationToken);
        }
    }

    /// <exception cref="CommandException">The removal was cancelled or cannot finish.</exception>
    public async Task GoneAsync(CancellationToken cancellationToken)
    {
        string? told = null;
        var obstacles = new BlockedOperationTimeout($"node remove {node}", Ambient.Time, ResumeCommand);
        var begin = Ambient.Time.GetTimestamp();
        while (await MapAsync(cancellationToken) is var map
            && map.Nodes.FirstOrDefault(each => each.Id == node) is { } known)
        {
            // If the node is not marked as leaving, its removal was cancelled. Conclude this only after a delay,
            // because the map may come from a node that has not applied the removal yet.
            if (known.State != KvNodeState.Leaving && Ambient.Time.GetElapsedTime(begin) >= TellInterval)
                throw new CommandException(ExitCode.Error,
                    $"node {node} stays in the cluster: its removal was cancelled");
            var states = await NodeStates.AskAsync(client, map, cancellationToken);
            obstacles.Observe(new Obstacles(map, states).ToRemove(node));
            if (new DrainProgress(node).RemovalBlocker(map, states) is { } reason && reason != told)
                progressLog.WriteLine($"kvctl: {told = reason}");
            await Ambient.Delay(LookInterval, cancellationToken);
        }
    }

    /// <summary>
    /// Returns the newest map seen so far, because a node that has left the cluster keeps returning its outdated map.
    /// </summary>
    private async Task<KvClusterMap> MapAsync(CancellationToken cancellationToken)
    {
        var map = await client.Cluster.MapAsync(cancellationToken);
        return _newest = _newest is { } known && known.Revision > map.Revision ? known : map;
    }
}
