using KvStore.Client;

namespace KvStore.Cli.Membership;

/// <summary>Determines from the cluster map and the node statuses why a membership change cannot finish.</summary>
internal sealed class Obstacles(KvClusterMap map, IReadOnlyList<NodeState> states)
{
    private const ulong MetaGroup = 0;
    private static readonly TimeSpan ElectionTimeout = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan RestartTimeout = TimeSpan.FromSeconds(60);

    /// <summary>Returns the obstacle to replacing the node, or null if there is none.</summary>
    public Obstacle? ToReplace(ulong node)
    {
        var groups = map.Groups.Where(group => Involves(group, node)).ToList();
        if ((FirstWithoutQuorum(groups) ?? FirstWithoutIntactReplica(groups)) is { } lost) return lost;
        if (StatusOf(node) is not { } status)
            return new Obstacle($"node {node} does not respond. Check its log and start it", RestartTimeout);
        return AwaitsReplacement(status) ? new Obstacle(
            $"node {node} still waits to be admitted: {status.NotReadyReason}", RestartTimeout)
            : status.NotReadyCause == KvErrorReason.DiskFull
                ? new Obstacle($"the disk of node {node} is nearly full. Free some space", RestartTimeout) : null;
    }

    /// <summary>Returns the obstacle to moving the node's replicas away, or null if there is none.</summary>
    public Obstacle? ToDrain(ulong node)
    {
        // If no node has reported a status, the user may just lack the permission to read it, so no obstacle is known.
        if (states.All(state => state.Status is null)) return null;
        var groups = map.Groups.Where(group => Involves(group, node)).ToList();
        return FirstWithoutQuorum(groups) ?? FirstWithoutIntactReplica(groups)
            ?? groups.Where(group => group.Id != MetaGroup).Select(group => ToMove(group, node))
                .FirstOrDefault(obstacle => obstacle is not null);
    }

    /// <summary>Returns the obstacle to removing the drained node, or null if there is none.</summary>
    public Obstacle? ToRemove(ulong node) => FirstWithoutQuorum(map.Groups.Where(group => group.Id == MetaGroup))
        ?? (new DrainProgress(node).RemovalBlocker(map, states) is { } reason
            ? new Obstacle(reason, RestartTimeout) : null);

    /// <summary>
    /// Returns an obstacle if any group lacks a quorum, which blocks the reconciliation after a recovery.
    /// </summary>
    public Obstacle? ToRecover() => FirstWithoutQuorum(map.Groups);

    /// <summary>
    /// Returns whether the node is running with an empty data directory and has not been admitted yet.
    /// </summary>
    public static bool AwaitsReplacement(KvNodeStatus status) => status.NotReadyCause == KvErrorReason.NodeWiped;

    private Obstacle? ToMove(KvGroup group, ulong node)
    {
        if (Runs(group, node) && group.Replicas.FirstOrDefault(
            replica => replica.Kind == KvReplicaKind.Voter && StatusOf(replica.Node) is null) is { } absent)
            return new Obstacle($"group {group.Id} keeps its replica on node {node} while node {absent.Node} does not "
                + $"respond. Start node {absent.Node}, or replace it with `kvctl node replace {absent.Node}`",
                RestartTimeout);
        // Consider only voters. A read replica on the drained node needs no replacement, and a node that has only a
        // read replica can still receive the drained voter.
        var voters = group.Replicas.Where(replica => !replica.IsReadReplica).Select(replica => replica.Node).ToList();
        var hasTarget = group.Wanted.Count > 0 || !voters.Contains(node)
            || voters.Count > (group.DesiredVoters ?? map.ReplicasPerGroup)
            || states.Any(state =>
                state is { Status: not null, Node.State: KvNodeState.Active } && !voters.Contains(state.Node.Id));
        return hasTarget ? null : new Obstacle($"no running node can take the replica of group {group.Id}. Start or "
            + $"add a node, or cancel the drain with `kvctl node undrain {node}`", RestartTimeout);
    }

    private Obstacle? FirstWithoutQuorum(IEnumerable<KvGroup> groups)
    {
        if (states.All(state => state.Status is null)) return null;
        foreach (var group in groups)
        {
            var voters = group.Replicas.Where(replica => replica.Kind == KvReplicaKind.Voter).ToList();
            var faults = voters.Select(FaultOf).OfType<string>().ToList();
            // Trust a reported leader only if the report comes from the leader itself or from a voter. A learner has no
            // election timeout, so it keeps reporting a leader that no longer exists.
            var hasLeader = RunningReplicas(group).Any(replica => replica.Role == "leader"
                || (replica.Leader != 0 && voters.Exists(voter => voter.Id == replica.Id)));
            if (hasLeader || voters.Count - faults.Count > voters.Count / 2) continue;
            if (group.Id != MetaGroup && voters.TrueForAll(voter => voter.IsLost))
                return new Obstacle($"group {group.Id} has lost all its voters. Run `kvctl cluster recover`, which "
                    + "names the keyspaces to give up (docs/operating/recovery.md)", ElectionTimeout);
            return new Obstacle($"group {group.Id} has lost its quorum: {string.Join("; ", faults)}. Start the nodes "
                + "that are down. If their replicas are lost for good, run `kvctl cluster recover`, or restore a "
                + "backup if no intact replica is left (docs/operating/corruption.md)", ElectionTimeout);
        }

        return null;
    }

    /// <summary>
    /// Returns an obstacle for the first group that has no replica without corrupt records. A new replica is copied
    /// from a single existing replica, which must therefore be intact.
    /// </summary>
    private Obstacle? FirstWithoutIntactReplica(IEnumerable<KvGroup> groups)
    {
        foreach (var group in groups.Where(group => group.Wanted.Count > 0))
        {
            var voters = RunningReplicas(group).Where(
                replica => group.Replicas.Any(each => each.Id == replica.Id && each.Kind == KvReplicaKind.Voter));
            if (voters.ToList() is [var first, ..] all && all.TrueForAll(voter => voter.Corruption != ""))
                return new Obstacle($"every running replica of group {group.Id} has a corrupt record "
                    + $"({first.Corruption}). Start the nodes that are down, or restore a backup "
                    + "(docs/operating/corruption.md)", RestartTimeout);
        }

        return null;
    }

    private IEnumerable<KvReplicaStatus> RunningReplicas(KvGroup group) =>
        states.SelectMany(state => state.Status?.Replicas ?? [])
            .Where(replica => replica.Group == group.Id && replica.StoppedReason == "");

    private string? FaultOf(KvReplica voter) => StatusOf(voter.Node) is not { } status
        ? $"node {voter.Node} does not respond"
        : status.Replicas.FirstOrDefault(replica => replica.Id == voter.Id) switch
        {
            null => $"node {voter.Node} has lost its replica",
            { StoppedReason: "" } => null,
            var stopped => $"the replica on node {voter.Node} has stopped ({stopped.StoppedReason})",
        };

    private static bool Involves(KvGroup group, ulong node) =>
        group.Id == MetaGroup || group.Replicas.Concat(group.Wanted).Any(replica => replica.Node == node);

    private bool Runs(KvGroup group, ulong node) =>
        StatusOf(node)?.Replicas.Any(replica => replica.Group == group.Id && replica.StoppedReason == "") == true;

    private KvNodeStatus? StatusOf(ulong node) => states.FirstOrDefault(state => state.Node.Id == node)?.Status;
}
