namespace KvStore.Jepsen.Processes;

/// <summary>The ports of one node. Without proxies, the node listens directly on its advertised ports.</summary>
/// <param name="Client">The advertised port for clients.</param>
/// <param name="Peer">The advertised port for other nodes.</param>
/// <param name="ClientListen">The port on which the node listens for clients.</param>
/// <param name="PeerListen">The port on which the node listens for other nodes.</param>
/// <param name="Http">The port for health checks and metrics, which is never proxied.</param>
internal sealed record NodePorts(int Client, int Peer, int ClientListen, int PeerListen, int Http)
{
    /// <summary>The address of the node's machine.</summary>
    public string Host { get; init; } = "127.0.0.1";
}
