using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using KvStore.Shared.Tls;

namespace KvStore.Protocol.Tls;

/// <summary>The TLS settings of the side that opens a connection.</summary>
/// <param name="source">The caller's credentials, or null to present no certificate and use the system's trust
/// store.</param>
/// <param name="refuse">Checks the identity in a certificate from a trusted CA, and returns the reason to refuse it or
/// null. Without this callback, the certificate must match the host name.</param>
/// <param name="refused">Receives the reason when a certificate is refused.</param>
internal sealed class ClientTls(CredentialSource? source, Func<X509Certificate2, string?>? refuse = null,
    Action<string>? refused = null)
{
    /// <summary>
    /// The handshake timeout of both clients and servers. It is long because, when many handshakes run at once, each
    /// one that times out and restarts delays all the others.
    /// </summary>
    public static readonly TimeSpan HandshakeMax = TimeSpan.FromMinutes(1);

    public static ClientTls OfSystem { get; } = new(null);

    public Credentials? Credentials => source?.Current;

    public SslClientAuthenticationOptions Options() => new()
    {
        ClientCertificateContext = Credentials?.Context,
        CertificateChainPolicy = Credentials?.NewPolicy() ?? new X509ChainPolicy
        {
            RevocationMode = X509RevocationMode.NoCheck, DisableCertificateDownloads = true,
        },
        // A resumed TLS session would skip the verification of the peer's certificate.
        AllowTlsResume = false,
        RemoteCertificateValidationCallback = refuse is null ? ValidateWithHostName : Accepts,
    };

    /// <summary>
    /// Validates the certificate and its host name. It throws instead of returning false, because only an exception
    /// passes the reason to the failing call.
    /// </summary>
    private static bool ValidateWithHostName(object sender, X509Certificate? certificate, X509Chain? chain,
        SslPolicyErrors errors) => CertificateCheck.Refusal(certificate, chain, errors) is { } refusal
        ? throw new UntrustedNodeException(refusal) : true;

    private bool Accepts(object sender, X509Certificate? certificate, X509Chain? chain, SslPolicyErrors errors)
    {
        var refusal =
            CertificateCheck.Refusal(certificate, chain, errors & ~SslPolicyErrors.RemoteCertificateNameMismatch)
                ?? refuse!((X509Certificate2)certificate!);
        if (refusal is not null) refused?.Invoke(refusal);
        return refusal is null;
    }
}
