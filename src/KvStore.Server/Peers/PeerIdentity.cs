using KvStore.Raft;

namespace KvStore.Server.Peers;

/// <summary>
/// The identity and the address that this node announces to its peers. If the address is empty, peers use the addresses
/// that they already know.
/// </summary>
internal sealed record PeerIdentity(ReadOnlyMemory<byte> ClusterId, NodeId Node, ReadOnlyMemory<byte> Incarnation,
    string Address = "");
