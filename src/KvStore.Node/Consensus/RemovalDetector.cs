using KvStore.Node.Replicas;
using KvStore.Raft;
using KvStore.StateMachine.Placement;

namespace KvStore.Node.Consensus;

/// <summary>Detects that a running replica has been removed, from its Raft core or from the cluster map.</summary>
internal sealed class RemovalDetector
{
    private ClusterMap? _seen;

    public bool IsRemoved(GroupReplica replica, RaftNode raft, ClusterMap? map)
    {
        // A replica whose id is above the map's greatest was created by a newer map than this node has.
        if (map is null || map == _seen || replica.Id > map.LastReplica) return raft.IsRemoved;
        _seen = map;
        if (map.Find(replica.Group) is not { } group
            || group.Replicas.Concat(group.Wanted).Select(known => known.Id).Contains(replica.Id))
            return raft.IsRemoved;
        raft.LearnRemoval(new LogIndex(group.ConfigurationIndex));
        // A replica whose move was cancelled before it learned of its membership has never voted, and can be deleted.
        return raft.IsRemoved || !raft.HasBeenMember;
    }
}
