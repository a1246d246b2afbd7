using System.Net;
using System.Security.Cryptography.X509Certificates;

namespace KvStore.Node.Transport;

/// <summary>The connection on which a frame arrived.</summary>
/// <param name="Address">The sender's address, or null if the transport has no addresses.</param>
/// <param name="Certificate">The sender's verified node certificate, or null without TLS.</param>
public sealed record PeerConnection(IPAddress? Address, X509Certificate2? Certificate)
{
    public static PeerConnection Unidentified { get; } = new(null, null);
}
