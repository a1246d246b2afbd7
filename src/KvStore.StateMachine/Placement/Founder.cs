using KvStore.Raft;

namespace KvStore.StateMachine.Placement;

/// <summary>A node of a cluster's first start.</summary>
public sealed record Founder(NodeId Id, string ClientAddress, string PeerAddress, string Zone = "")
{
    /// <inheritdoc cref="NodeDescriptor.Region"/>
    public string Region { get; init; } = "";
}
