using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using KvStore.Shared.Text;
using KvStore.Shared.Tls;
using KvStore.Shared.Tls.Platform;

namespace KvStore.Protocol.Tls;

/// <summary>
/// A certificate, its private key and the trusted CAs, validated together. The object is immutable, so changed files
/// produce a new instance. Validation never downloads certificates or revocation lists.
/// </summary>
internal sealed class Credentials
{
    private static readonly Oid ServerUsage = new("1.3.6.1.5.5.7.3.1"), ClientUsage = new("1.3.6.1.5.5.7.3.2");
    /// <summary>The trusted CAs. If the collection is empty, the system's trust store is used.</summary>
    private readonly X509Certificate2Collection _authorities = [];
    private TrustedAuthorities? _trusted;

    private Credentials(CredentialFiles files, CredentialTexts texts, CredentialUse use, DateTimeOffset now)
    {
        if (files.Authority.Length > 0) _authorities = CertificatesOf(texts.Authority, files.Authority);
        else if (files.Loaded?.Authorities is { } authorities) _authorities = Copy(authorities);
        X509Certificate2Collection chain;
        if (files.Loaded?.Certificate is { } loaded)
        {
            (Certificate, chain) = (TlsKeys.UsableCopy(loaded), Copy(files.Loaded.Intermediates ?? []));
        }
        else
        {
            if (files.Certificate.Length == 0) return;
            chain = CertificatesOf(texts.Certificate, files.Certificate);
            Certificate = WithKey(texts, files);
            chain.RemoveAt(0);
        }
        Identity = CertificateIdentity.Of(Certificate);
        Check(Certificate, files.CertificateName, use, now);
        // Only a node's chain is validated here, because a client's certificate may come from a different CA than the
        // nodes' certificates.
        FirstToExpire = use.HasFlag(CredentialUse.Server) && _authorities.Count > 0
            ? ValidatedChain(Certificate, chain, files).MinBy(link => link.NotAfter) : Certificate;
        Context = SslStreamCertificateContext.Create(Certificate, chain, offline: true);
    }

    public X509Certificate2? Certificate { get; }

    /// <summary>The certificate chain to present in a handshake, or null if there is no certificate.</summary>
    public SslStreamCertificateContext? Context { get; }

    public CertificateIdentity? Identity { get; }

    /// <summary>
    /// The certificate whose expiry makes these credentials unusable. For a node with a CA file, it is the first
    /// certificate in the chain to expire. Otherwise it is the program's own certificate.
    /// </summary>
    public X509Certificate2? FirstToExpire { get; }

    /// <summary>
    /// The time at which the credentials expire. Without a certificate, it is the latest expiry among the trusted CAs.
    /// </summary>
    public DateTimeOffset? Ends => FirstToExpire?.NotAfter
        ?? (_authorities.Count > 0 ? _authorities.Max(authority => authority.NotAfter) : null);

    /// <exception cref="CredentialException">The credentials cannot be used.</exception>
    public static Credentials Load(CredentialFiles files, CredentialTexts texts, CredentialUse use,
        DateTimeOffset now) => new(files, texts, use, now);

    /// <summary>
    /// Creates the policy that validates the peer's certificate. Each connection needs its own policy, because the
    /// handshake modifies it.
    /// </summary>
    public X509ChainPolicy NewPolicy()
    {
        var policy = new X509ChainPolicy
        {
            RevocationMode = X509RevocationMode.NoCheck, DisableCertificateDownloads = true,
        };
        if (_authorities.Count == 0) return policy;
        policy.TrustMode = X509ChainTrustMode.CustomRootTrust;
        policy.CustomTrustStore.AddRange(_authorities);
        return policy;
    }

    /// <summary>Whether the CA file covers a chain that was valid when its connection was opened.</summary>
    public bool Trusts(IReadOnlyList<ChainLink> chain) =>
        (_trusted ??= new TrustedAuthorities(_authorities)).Refusal(chain) is null;

    /// <summary>
    /// Copies the certificates, so that they stay usable after the application has disposed the originals.
    /// </summary>
    private static X509Certificate2Collection Copy(X509Certificate2Collection certificates) =>
        [.. certificates.Select(certificate => new X509Certificate2(certificate))];

    private static void Check(X509Certificate2 certificate, string file, CredentialUse use, DateTimeOffset now)
    {
        DateTimeOffset begins = certificate.NotBefore, ends = certificate.NotAfter;
        if (now < begins) throw new CredentialException($"{file} is not valid before {begins:u}");
        if (now > ends) throw new CredentialException($"{file} expired on {ends:u}");
        if (use.HasFlag(CredentialUse.Server)) MustAllow(certificate, ServerUsage, "servers", file);
        if (use.HasFlag(CredentialUse.Client)) MustAllow(certificate, ClientUsage, "clients", file);
    }

    private List<X509Certificate2> ValidatedChain(X509Certificate2 certificate, X509Certificate2Collection between,
        CredentialFiles files)
    {
        using var chain = new X509Chain { ChainPolicy = NewPolicy() };
        chain.ChainPolicy.ExtraStore.AddRange(between);
        var refusal = chain.Build(certificate)
            ? CertificateCheck.RefusalOfValid(chain) : CertificateCheck.RefusalOfInvalid(chain);
        if (refusal is not null)
            throw new CredentialException(
                $"{files.Certificate} does not chain to a CA in {files.Authority}: {refusal}");
        return [.. chain.ChainElements.Select(link => link.Certificate)];
    }

    /// <summary>Checks the extended key usage. A certificate without that extension is valid for all usages.</summary>
    private static void MustAllow(X509Certificate2 certificate, Oid usage, string whose, string file)
    {
        var usages = certificate.Extensions.OfType<X509EnhancedKeyUsageExtension>().FirstOrDefault();
        if (usages is not null && usages.EnhancedKeyUsages.OfType<Oid>().All(each => each.Value != usage.Value))
            throw new CredentialException(
                $"{file} is not valid for {whose}: it lacks the extended key usage {usage.Value}");
    }

    private static X509Certificate2 WithKey(CredentialTexts texts, CredentialFiles files)
    {
        try
        {
            using var certificate = X509Certificate2.CreateFromPem(texts.Certificate, texts.Key);
            return TlsKeys.UsableCopy(certificate);
        }
        catch (Exception e) when (e is CryptographicException or ArgumentException)
        {
            throw new CredentialException(PrivateKeyPem.Problem(texts.Key, files.KeyOrCertificate)
                ?? $"{files.KeyOrCertificate} is not the key of {files.Certificate}: {e.Message}");
        }
    }

    private static X509Certificate2Collection CertificatesOf(string text, string file)
    {
        var certificates = new X509Certificate2Collection();
        try
        {
            certificates.ImportFromPem(text);
        }
        catch (CryptographicException e)
        {
            throw new CredentialException($"{file}: {e.Message}");
        }

        return certificates.Count > 0
            ? certificates : throw new CredentialException($"{file} contains no certificate in PEM format");
    }
}

/// <summary>The TLS roles in which credentials are used.</summary>
[Flags]
internal enum CredentialUse
{
    Client = 1,
    Server = 2,
}
