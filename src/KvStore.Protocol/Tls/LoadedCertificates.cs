using System.Security.Cryptography.X509Certificates;

namespace KvStore.Protocol.Tls;

/// <summary>Certificates that an application has loaded itself. Each part takes the place of a file.</summary>
/// <param name="Authorities">The trusted certificate authorities, or null.</param>
/// <param name="Certificate">The application's certificate with its private key, or null.</param>
/// <param name="Intermediates">The certificates between that certificate and its authority, or null.</param>
internal sealed record LoadedCertificates(X509Certificate2Collection? Authorities, X509Certificate2? Certificate,
    X509Certificate2Collection? Intermediates);
