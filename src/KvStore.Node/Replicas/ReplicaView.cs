using KvStore.Raft;

namespace KvStore.Node.Replicas;

/// <summary>
/// An immutable view of a replica's role for request threads. The replica's loop publishes a new view after each
/// change. The leader is given as a node id, or as none if it is unknown.
/// </summary>
internal sealed record ReplicaView(RaftRole Role, Term Term, NodeId Leader, Configuration Configuration)
{
    /// <summary>How often the replica has learned of a new leader since the node's start.</summary>
    public long LeadersSeen { get; init; }

    public bool IsLeader => Role == RaftRole.Leader;
}
