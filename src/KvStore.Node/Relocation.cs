using KvStore.StateMachine.Placement;

namespace KvStore.Node;

/// <summary>
/// A node's addresses in the original cluster, and in a separate cluster that was started from a copy of its data.
/// </summary>
internal sealed record Relocation(InitialNode Original, InitialNode Copy)
{
    /// <summary>
    /// Replaces a node's addresses in the original cluster with its addresses in the copy. The copied cluster map keeps
    /// the original addresses until the node updates them, and neither the nodes nor the clients of the copy may ever
    /// connect to the original cluster.
    /// </summary>
    public static NodeDescriptor Apply(IReadOnlyList<Relocation> relocations, NodeDescriptor node)
    {
        foreach (var (original, copy) in relocations)
        {
            if (original.Id == node.Id && original.PeerAddress == node.PeerAddress
                && original.ClientAddress == node.ClientAddress)
                return node with { ClientAddress = copy.ClientAddress, PeerAddress = copy.PeerAddress };
        }
        return node;
    }
}
