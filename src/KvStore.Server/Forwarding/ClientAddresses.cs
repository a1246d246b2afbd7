using KvStore.Node;
using KvStore.Server.Configuration;
using KvStore.Server.Requests;
using KvStore.StateMachine.Placement;

namespace KvStore.Server.Forwarding;

/// <summary>
/// Determines the address that is advertised to clients for a node. This is normally its ClientAddress. If that is not
/// routable (such as 0.0.0.0 in a container), the host of its PeerAddress is used. A node that is alone in its cluster
/// or has no better address advertises the address that the client used. An unroutable address is never advertised.
/// </summary>
internal static class ClientAddresses
{
    /// <param name="node">The local node.</param>
    /// <param name="of">The node whose address is needed.</param>
    /// <param name="authority">The host and port that the client connected to, or null if there is no client.</param>
    /// <returns>The address, or an empty string if none is routable.</returns>
    public static string Find(KvNode node, NodeDescriptor of, string? authority)
    {
        var (_, address, peerAddress, _) = node.WithAddresses(of);
        if (AddressText.CanBeDialled(address)) return address;
        var isAlone = node.Map?.Nodes.Count == 1;
        if (!isAlone && AddressText.CanBeDialled(peerAddress))
            return AddressText.HostOf(peerAddress) + AddressText.PortOf(address);
        return of.Id == node.Id && authority is not null ? authority : "";
    }

    /// <summary>Returns the address that the caller connected to, always with a port.</summary>
    public static string? AuthorityOf(RequestContext context)
    {
        if (context.Request.Host is not { Length: > 0 } host) return null;
        if (host.LastIndexOf(':') > host.LastIndexOf(']')) return host;
        return context.Request.IsHttps ? $"{host}:443" : $"{host}:80";
    }
}
