using KvStore.Node.Calls;
using KvStore.Node.Startup;
using KvStore.Raft;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Replicas;

/// <summary>
/// Asks for another replica in the place of each one that has stopped here, because its files are damaged or its state
/// differs from the others'. The node serves on with its other replicas. On the background worker.
/// </summary>
internal sealed class DamagedReplicas(
    DataDirectory directory, Func<NodeView> view, GroupCalls calls, ReplicaRemoval removal)
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan AskAgainAfter = TimeSpan.FromSeconds(10);

    private readonly SortedDictionary<ReplicaId, MonotonicTime> _asked = [];

    /// <returns>When to look again; null: not before the cluster's members may change.</returns>
    public MonotonicTime? Look(MonotonicTime now)
    {
        var known = view();
        if (known.Map is not { ClusterVersion: >= ClusterVersions.ChangingMap } map) return null;
        foreach (var replica in known.Replicas)
            if (replica.StoppedReason is not null && replica.Group != GroupId.Meta
                && map.Find(replica.Group) is { } group && group.Replicas.Any(each => each.Id == replica.Id))
                Ask(replica, NodeId.None, now);
        return now + Interval;
    }

    /// <summary>
    /// With its replica of the meta group a node loses the news of the map. That group's leader stands in for them: it
    /// calls the damaged replica until it has added the next one.
    /// </summary>
    public void MetaLeaderCalls(GroupReplica stopped, ReplicaId called, NodeId leader, MonotonicTime now)
    {
        if (stopped.Id == ReplicaId.None) return;
        if (called == stopped.Id) Ask(stopped, leader, now);
        else if (called > stopped.Id) removal.Begin(stopped);
    }

    /// <summary>What cannot be now is asked for again.</summary>
    private void Ask(GroupReplica replica, NodeId leader, MonotonicTime now)
    {
        if (directory.Removed.Has(replica.Id)) return;
        if (_asked.TryGetValue(replica.Id, out var asked) && now - asked < AskAgainAfter) return;
        _asked[replica.Id] = now;
        var reseed = new ReseedReplica { GroupId = replica.Group.Value, ReplicaId = replica.Id.Value };
        calls.Call(
            GroupId.Meta, new GroupCommand { ChangeClusterMap = new ChangeClusterMap { ReseedReplica = reseed } },
            now + AskAgainAfter, CallRetry.UntilAnswered, static (_, _, _) => { }, leader);
    }
}
