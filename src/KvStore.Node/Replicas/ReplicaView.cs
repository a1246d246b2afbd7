using KvStore.Raft;

namespace KvStore.Node.Replicas;

/// <summary>
/// What request threads see of a replica's role: immutable, published by its loop when it changes. The leader is a
/// node; none when unknown.
/// </summary>
internal sealed record ReplicaView(RaftRole Role, Term Term, NodeId Leader, Configuration Configuration)
{
    /// <summary>How often the replica has learned of a new leader since the node's start.</summary>
    public long LeadersSeen { get; init; }

    public bool IsLeader => Role == RaftRole.Leader;
}
