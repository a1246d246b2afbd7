using KvStore.Client;

namespace KvStore.Cli.Membership;

/// <summary>Waits until a replacement node has received all replicas of the node that it replaces.</summary>
internal static class NodeReplacementWait
{
    private const ulong MetaGroup = 0;
    private const int MetaVotersMax = 5;
    private static readonly TimeSpan LookInterval = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan TellInterval = TimeSpan.FromSeconds(5);

    public static async Task WaitAsync(KvClient client, ulong node, TextWriter progress, TimeProvider time,
        CancellationToken cancellationToken)
    {
        var obstacles = new BlockedOperationTimeout($"node replace {node}", time);
        for (long? toldAt = null; ; await Ambient.Delay(LookInterval, cancellationToken))
        {
            var map = await client.Cluster.MapAsync(cancellationToken);
            if (map.Nodes.FirstOrDefault(each => each.Id == node) is null)
                throw new CommandException(ExitCode.Error, $"node {node} has left the cluster");
            var states = await NodeStates.AskAsync(client, map, cancellationToken);
            var state = states.Single(each => each.Node.Id == node);
            var left = GroupsLeft(map, state);
            if (left == 0 && state.Serves) break;
            obstacles.Observe(new Obstacles(map, states).ToReplace(node));
            if (toldAt is { } at && time.GetElapsedTime(at) < TellInterval) continue;
            var detail = toldAt is null || state.Serves ? "" : $"; {state.Status?.NotReadyReason ?? "no answer"}";
            progress.WriteLine($"kvctl: node {node} was admitted and is copying {left} groups{detail}");
            toldAt = time.GetTimestamp();
        }
        progress.WriteLine($"kvctl: node {node} is ready");
    }

    /// <summary>
    /// Returns whether a replacement is in progress: the new node has been admitted, but the cluster map still lists
    /// replicas of the lost node.
    /// </summary>
    public static async Task<bool> IsUnderWayAsync(KvClient client, ulong node, CancellationToken cancellationToken)
    {
        var map = await client.Cluster.MapAsync(cancellationToken);
        return map.Nodes.FirstOrDefault(each => each.Id == node) is { } known
            && IsUnderWay(map, await NodeStates.AskAsync(client, known, cancellationToken));
    }

    public static bool IsUnderWay(KvClusterMap map, NodeState state) =>
        state.Status is { Replicas.Count: > 0 } status && !Obstacles.AwaitsReplacement(status)
        && map.Groups.SelectMany(group => group.Replicas).Any(replica => replica.Node == state.Node.Id
            && replica.Kind == KvReplicaKind.Voter && status.Replicas.All(held => held.Id != replica.Id));

    public static int GroupsLeft(KvClusterMap map, NodeState state) =>
        map.Groups.Count(group => IsAwaited(group, state) || IsReplicaPlanned(group, state.Node, map.ReplicasPerGroup));

    /// <summary>
    /// Returns whether the group is about to add a replica on the node. After a recovery, groups are under-replicated,
    /// and the map schedules their new replicas one at a time.
    /// </summary>
    private static bool IsReplicaPlanned(KvGroup group, KvNode node, int replicasPerGroup) =>
        group.Id != MetaGroup && node.State is not (KvNodeState.Draining or KvNodeState.Leaving)
        && group.Replicas.Count(replica => !replica.IsReadReplica) < (group.DesiredVoters ?? replicasPerGroup)
        && group.Replicas.All(replica => replica.Node != node.Id);

    private static bool IsAwaited(KvGroup group, NodeState state)
    {
        var mayLearn = group.Id == MetaGroup
            && group.Replicas.Count(each => each.Kind == KvReplicaKind.Voter) >= (group.DesiredVoters ?? MetaVotersMax);
        return group.Wanted.Any(wanted => wanted.Node == state.Node.Id)
            || group.Replicas.Any(replica => replica.Node == state.Node.Id
                && (state.Status?.Replicas.Any(held => held.Id == replica.Id) != true
                    || (replica is { Kind: KvReplicaKind.Learner, IsReadReplica: false } && !mayLearn)));
    }
}
