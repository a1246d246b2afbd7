using Grpc.Core;
using KvStore.Node;
using KvStore.Server.Configuration;
using KvStore.StateMachine.Placement;

namespace KvStore.Server.Routes;

/// <summary>
/// Where clients are told to dial a node. That is its ClientAddress, unless nobody can dial that (0.0.0.0, as a node in
/// a container listens on): then the host of its PeerAddress, and for a node that is alone in its cluster, or has no
/// better one, the address by which the asking client reached it. An address that cannot be dialled is told to nobody.
/// </summary>
internal static class ClientAddresses
{
    /// <param name="node">The node that is asked.</param>
    /// <param name="of">The one whose address is wanted.</param>
    /// <param name="authority">The host and port that the caller dialled; null when no client asks.</param>
    /// <returns>Empty when there is none.</returns>
    public static string Find(KvNode node, NodeDescriptor of, string? authority)
    {
        var (_, address, peerAddress, _) = node.WithAddresses(of);
        if (AddressText.CanBeDialled(address)) return address;
        var isAlone = node.Map?.Nodes.Count == 1;
        if (!isAlone && AddressText.CanBeDialled(peerAddress))
            return AddressText.HostOf(peerAddress) + AddressText.PortOf(address);
        return of.Id == node.Id && authority is not null ? authority : "";
    }

    /// <summary>What the caller dialled, always with a port.</summary>
    public static string? AuthorityOf(ServerCallContext context)
    {
        if (context.Host is not { Length: > 0 } host) return null;
        return host.LastIndexOf(':') > host.LastIndexOf(']') ? host : $"{host}:80";
    }
}
