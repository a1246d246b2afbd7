using KvStore.Node.Calls;
using KvStore.Node.Replicas;
using KvStore.Node.Startup;
using KvStore.Raft;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.Storage.FileSystem;

namespace KvStore.Node.Membership;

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
    private readonly HashSet<GroupId> _named = [];

    /// <returns>When to look again; null: not before the cluster's members may change.</returns>
    public MonotonicTime? Look(MonotonicTime now)
    {
        var known = view();
        if (known.Map is not { ClusterVersion: >= ClusterVersions.ChangingMap } map) return null;
        foreach (var group in map.Groups)
        {
            var held = known.Find(group.Id);
            if (held is not null) Name(held);
            if (group.Id == GroupId.Meta) continue;
            if (held is { StoppedReason: not null } && !directory.Removed.Has(held.Id))
                Repair(held, group, map.LastReplica, now);
            // It was deleted as unwanted, and a leader with an older map had made it a voter.
            foreach (var kept in group.Wanted.Count > 0 ? group.Wanted : group.Replicas)
                if (kept.Kind == ReplicaKind.Voter && directory.Removed.Has(kept.Id))
                    Ask(group.Id, kept.Id, NodeId.None, now);
        }
        return now + Interval;
    }

    /// <summary>
    /// With its replica of the meta group a node loses the news of the map. That group's leader stands in for them: it
    /// calls the damaged replica, and the next one only when that has left the group.
    /// </summary>
    public void MetaLeaderCalls(GroupReplica held, ReplicaId called, NodeId leader, MonotonicTime now)
    {
        if (held.Id == ReplicaId.None || directory.Removed.Has(held.Id)) return;
        if (called == held.Id) Ask(GroupId.Meta, held.Id, leader, now);
        else if (called > held.Id) removal.Begin(held);
    }

    /// <summary>Once members change, the map may not say any more whose files a founder's directory holds.</summary>
    private void Name(GroupReplica held)
    {
        if (held.Id == ReplicaId.None || !_named.Add(held.Group)) return;
        try
        {
            directory.Name(held.Group, held.Id);
        }
        catch (DiskFullException)
        {
            // A full disk still serves reads; the next look tries again.
            _named.Remove(held.Group);
        }
    }

    /// <summary>What has stopped does not hear of its removal from the group: the map tells.</summary>
    private void Repair(GroupReplica stopped, GroupDescriptor group, ReplicaId lastGiven, MonotonicTime now)
    {
        if (stopped.Id == ReplicaId.None || stopped.Id > lastGiven) return;
        if (group.Replicas.Any(each => each.Id == stopped.Id)) Ask(group.Id, stopped.Id, NodeId.None, now);
        else if (group.Wanted.All(each => each.Id != stopped.Id)) removal.Begin(stopped);
    }

    /// <summary>What cannot be now is asked for again.</summary>
    private void Ask(GroupId group, ReplicaId replica, NodeId leader, MonotonicTime now)
    {
        if (_asked.TryGetValue(replica, out var asked) && now - asked < AskAgainAfter) return;
        _asked[replica] = now;
        var reseed = new ReseedReplica { GroupId = group.Value, ReplicaId = replica.Value };
        calls.Call(
            GroupId.Meta, new GroupCommand { ChangeClusterMap = new ChangeClusterMap { ReseedReplica = reseed } },
            now + AskAgainAfter, CallRetry.UntilAnswered, static (_, _, _) => { }, leader);
    }
}
