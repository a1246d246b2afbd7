using KvStore.Node;
using KvStore.Node.Peer;
using KvStore.Raft;

namespace KvStore.Server.Membership;

/// <summary>
/// The part of the peer handshake that establishes which data directory holds a node identity. Each side sends two ids:
/// the highest replica id that its own node has lost with an earlier data directory (<c>joined_after</c>), and the same
/// id for the other node as far as it knows (<c>lost_replica_id</c>).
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
