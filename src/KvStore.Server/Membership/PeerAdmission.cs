using KvStore.Node;
using KvStore.Node.Peer;
using KvStore.Raft;

namespace KvStore.Server.Membership;

/// <summary>
/// The part of the peer handshake that decides which data directory is the valid one for a node id, after a node has
/// been replaced. Each side sends two replica ids. <c>joined_after</c> is the highest replica id that the sender lost
/// with an earlier data directory. <c>lost_replica_id</c> is the corresponding id of the receiver, as far as the sender
/// knows.
/// </summary>
internal sealed class PeerAdmission(KvNode node)
{
    /// <summary>Adds both ids to an outgoing handshake.</summary>
    public void Describe(Hello hello)
    {
        hello.JoinedAfter = node.Identity.LostReplica.Value;
        hello.LostReplicaId = node.Peers.LostReplicaOf(new NodeId(hello.ToNodeId)).Value;
    }

    /// <summary>
    /// Records the peer and applies what it reports about this node. Returns the reason if the peer is refused instead.
    /// </summary>
    public string? Admit(NodeId peer, Hello hello)
    {
        var refusal =
            node.Peers.Refuse(peer, hello.ClusterId.Span, hello.Incarnation.Span, new ReplicaId(hello.JoinedAfter));
        if (refusal is null && hello.LostReplicaId > 0) node.Peers.ReportGivenUp(new ReplicaId(hello.LostReplicaId));
        return refusal;
    }
}
