using System.Net.Security;
using System.Security.Cryptography.X509Certificates;

namespace KvStore.Protocol.Tls;

/// <summary>The calling side of TLS.</summary>
/// <param name="source">Own credentials; null: none, and the authorities of the system.</param>
/// <param name="refuse">
/// Says why a certificate that leads to an authority is not the one meant, or null; without it the address decides.
/// </param>
/// <param name="refused">Told why a certificate is refused.</param>
internal sealed class ClientTls(CredentialSource? source, Func<X509Certificate2, string?>? refuse = null,
    Action<string>? refused = null)
{
    /// <summary>Long, on both sides: among many at once, one that is given up and begun anew delays all.</summary>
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
        // A resumed connection would not show anew who is on it.
        AllowTlsResume = false,
        RemoteCertificateValidationCallback = refuse is null ? MustFitAddress : Accepts,
    };

    /// <summary>Throws, since that alone carries the reason to the call that fails.</summary>
    private static bool MustFitAddress(object sender, X509Certificate? certificate, X509Chain? chain,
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
