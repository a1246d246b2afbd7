using KvStore.Node.Replicas;
using KvStore.Raft;
using KvStore.StateMachine.Placement;

namespace KvStore.Node.Membership;

/// <summary>How a running replica finds that it is of no use: its core has heard so, or the map says so.</summary>
internal sealed class RemovalNews
{
    private ClusterMap? _seen;

    public bool IsRemoved(GroupReplica replica, RaftNode raft, ClusterMap? map)
    {
        // One that has a greater id than the map has given is wanted by a newer map than this node has.
        if (map is null || map == _seen || replica.Id > map.LastReplica) return raft.IsRemoved;
        _seen = map;
        if (map.Find(replica.Group) is not { } group
            || group.Replicas.Concat(group.Wanted).Select(known => known.Id).Contains(replica.Id))
            return raft.IsRemoved;
        raft.LearnRemoval(new LogIndex(group.ConfigurationIndex));
        // It was to come, and that was taken back before it heard of being added: so it has no vote.
        return raft.IsRemoved || !raft.KnowsOfMembership;
    }
}
