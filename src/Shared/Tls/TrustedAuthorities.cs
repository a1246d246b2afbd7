using System.Security.Cryptography.X509Certificates;

namespace KvStore.Shared.Tls;

/// <summary>
/// Decides whether a valid certificate chain is trusted according to the CA file. Chain validation alone trusts every
/// certificate below a root. If the file lists intermediate CAs, however, only those are trusted, and other
/// intermediates of the same root are not. The file need not list that root.
/// </summary>
/// <remarks>
/// Each root is evaluated separately, so that a rotation can replace a root that has no intermediates with a root that
/// has some.
/// </remarks>
internal sealed class TrustedAuthorities
{
    private readonly HashSet<string> _certificates = [];
    private readonly Dictionary<string, Role> _holders = [];

    /// <param name="file">The certificates of the CA file. Empty means the system's trust store.</param>
    public TrustedAuthorities(X509Certificate2Collection file)
    {
        var intermediates = file.Where(IsIntermediate).ToList();
        foreach (var certificate in file)
        {
            var link = ChainLink.Of(certificate);
            _certificates.Add(link.Certificate);
            _holders[link.Holder] = new Role(IsIntermediate(certificate),
                intermediates.Exists(intermediate => IsIssuedBy(intermediate, certificate)));
        }
    }

    /// <summary>The reason to refuse a chain, given from leaf to root, or null if it is trusted.</summary>
    public string? Refusal(IReadOnlyList<ChainLink> chain)
    {
        if (_certificates.Count == 0) return null;
        if (!_certificates.Contains(chain[^1].Certificate) && !chain.Any(ListsIntermediate))
            return "it was issued by an unknown certificate authority";
        var (depth, lowest) = chain.Index().First(link => _holders.ContainsKey(link.Item.Holder));
        var role = _holders[lowest.Holder];
        return !role.HasListedIntermediates || (role.IsIntermediate && depth <= 1)
            ? null
            : $"the CA file lists intermediate CAs below {lowest.Subject}, and its chain passes through none of them";
    }

    /// <summary>Whether the file lists exactly this certificate, and it is an intermediate CA.</summary>
    public bool ListsIntermediate(ChainLink link) =>
        _certificates.Contains(link.Certificate) && _holders[link.Holder].IsIntermediate;

    private static bool IsIntermediate(X509Certificate2 certificate) => !IsIssuedBy(certificate, certificate)
        && certificate.Extensions.OfType<X509BasicConstraintsExtension>().Any(basic => basic.CertificateAuthority);

    /// <summary>
    /// Whether a certificate names the given CA as its issuer. Key identifiers distinguish CAs that have the same name,
    /// as during a rotation.
    /// </summary>
    private static bool IsIssuedBy(X509Certificate2 certificate, X509Certificate2 issuer)
    {
        if (certificate.Issuer != issuer.Subject) return false;
        var named = certificate.Extensions.OfType<X509AuthorityKeyIdentifierExtension>().FirstOrDefault();
        var own = issuer.Extensions.OfType<X509SubjectKeyIdentifierExtension>().FirstOrDefault();
        return named?.KeyIdentifier is not { } key || own is null
            || key.Span.SequenceEqual(own.SubjectKeyIdentifierBytes.Span);
    }

    private readonly record struct Role(bool IsIntermediate, bool HasListedIntermediates);
}
