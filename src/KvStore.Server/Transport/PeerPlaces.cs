using KvStore.Node;
using KvStore.Node.Peer;
using KvStore.Raft;

namespace KvStore.Server.Transport;

/// <summary>What nodes tell each other in a <see cref="Hello"/> about which directory has whose place.</summary>
internal sealed class PeerPlaces(KvNode node)
{
    public void Tell(Hello hello)
    {
        hello.JoinedAfter = node.Identity.Place.Value;
        hello.LostReplicaId = node.Peers.LostReplicaOf(new NodeId(hello.ToNodeId)).Value;
    }

    /// <summary>Why the sender is refused; null: it is welcome, and what it says of this node is believed.</summary>
    public string? Refusal(NodeId peer, Hello hello)
    {
        var refusal =
            node.Peers.Refuse(peer, hello.ClusterId.Span, hello.Incarnation.Span, new ReplicaId(hello.JoinedAfter));
        if (refusal is null && hello.LostReplicaId > 0) node.Peers.GivenUp(new ReplicaId(hello.LostReplicaId));
        return refusal;
    }
}
