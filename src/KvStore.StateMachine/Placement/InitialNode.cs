using KvStore.Raft;

namespace KvStore.StateMachine.Placement;

/// <summary>An initial member of a cluster.</summary>
public sealed record InitialNode(NodeId Id, string ClientAddress, string PeerAddress, string Zone = "")
{
    /// <inheritdoc cref="NodeDescriptor.Region"/>
    public string Region { get; init; } = "";
}
