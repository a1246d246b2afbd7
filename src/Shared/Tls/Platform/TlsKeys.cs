using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace KvStore.Shared.Tls.Platform;

/// <summary>Prepares private keys for the TLS library of the operating system.</summary>
internal static class TlsKeys
{
    /// <summary>
    /// Returns a copy of the certificate that TLS can use. Windows rejects an ephemeral (in-memory) key, such as one
    /// from a PEM file, but stores the key of an imported certificate until that certificate is released.
    /// </summary>
    public static X509Certificate2 UsableCopy(X509Certificate2 certificate)
    {
        if (!OperatingSystem.IsWindows()) return new X509Certificate2(certificate);
        try
        {
            return X509CertificateLoader.LoadPkcs12(certificate.Export(X509ContentType.Pkcs12), null);
        }
        catch (CryptographicException)
        {
            // A key that cannot be exported is already in a key store.
            return new X509Certificate2(certificate);
        }
    }
}
