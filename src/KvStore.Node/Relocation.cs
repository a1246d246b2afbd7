using KvStore.StateMachine.Placement;

namespace KvStore.Node;

/// <summary>A node of a separated copy, with its addresses in the original cluster and in the copy.</summary>
internal sealed record Relocation(InitialNode Original, InitialNode Copy)
{
    /// <summary>
    /// Replaces the addresses of the original cluster, which the copied map holds until the node updates them, so that
    /// neither nodes nor clients of the copy ever dial the original.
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
