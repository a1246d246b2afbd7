using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text.RegularExpressions;

namespace KvStore.Cli.Kubernetes;

/// <summary>The three PEM files of a certificate's secret. A missing file is empty.</summary>
internal sealed partial record IssuedCertificate(string Authorities, string Certificate, string Key)
{
    /// <summary>The certificates of <see cref="Authorities"/>, each in PEM format.</summary>
    public IEnumerable<string> EachAuthority => PemCertificate().Matches(Authorities).Select(match => match.Value);

    public static IssuedCertificate In(Secret secret) => new(secret[PodCertificate.AuthorityKey] ?? "",
        secret[PodCertificate.CertificateKey] ?? "", secret[PodCertificate.PrivateKey] ?? "");

    /// <summary>Returns null if the text has no certificate.</summary>
    public static X509Certificate2? Parse(string pem)
    {
        try
        {
            return X509Certificate2.CreateFromPem(pem);
        }
        catch (CryptographicException)
        {
            return null;
        }
    }

    /// <summary>Identifies the key that signed the certificate. Null if the certificate is unusable.</summary>
    public string? SignerAt(DateTimeOffset now)
    {
        using var certificate = Parse(Certificate);
        if (certificate is null || certificate.NotAfter <= now) return null;
        var key = certificate.Extensions.OfType<X509AuthorityKeyIdentifierExtension>().FirstOrDefault();
        return $"{certificate.Issuer} {Convert.ToHexString(key?.RawData ?? [])}";
    }

    /// <summary>Copies the three files into the secret. Returns false if it already contains them.</summary>
    public bool CopyTo(Secret secret)
    {
        if (In(secret) == this) return false;
        secret[PodCertificate.AuthorityKey] = Authorities;
        secret[PodCertificate.CertificateKey] = Certificate;
        secret[PodCertificate.PrivateKey] = Key;
        return true;
    }

    [GeneratedRegex("-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----")]
    private static partial Regex PemCertificate();
}
