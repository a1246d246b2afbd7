using System.Security.Cryptography.X509Certificates;

namespace KvStore.Shared.Tls;

/// <summary>Identifies one certificate of a chain.</summary>
/// <param name="Subject">The subject, for messages.</param>
/// <param name="Certificate">A hash of the whole certificate.</param>
/// <param name="Holder">A hash of the subject and the public key, which a reissued certificate keeps.</param>
internal sealed record ChainLink(string Subject, string Certificate, string Holder)
{
    public static ChainLink Of(X509Certificate2 certificate) => new(certificate.Subject, Hash(certificate.RawData),
        Hash([.. certificate.SubjectName.RawData, .. certificate.GetPublicKey()]));

    /// <summary>The links from the leaf to the root.</summary>
    public static ChainLink[] Of(X509Chain chain) => [.. chain.ChainElements.Select(link => Of(link.Certificate))];

    private static string Hash(byte[] bytes) =>
        Convert.ToHexString(System.Security.Cryptography.SHA256.HashData(bytes));
}
