using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using KvStore.Protocol.Text;

namespace KvStore.Protocol.Tls;

/// <summary>
/// Certificate, key and trusted authorities, checked together. Never changed: new files give new credentials. Nothing
/// is ever fetched for a certificate.
/// </summary>
internal sealed class Credentials
{
    private static readonly Oid ServerUsage = new("1.3.6.1.5.5.7.3.1"), ClientUsage = new("1.3.6.1.5.5.7.3.2");
    /// <summary>Empty: those that the system trusts.</summary>
    private readonly X509Certificate2Collection _authorities = [];
    private TrustedAuthorities? _trusted;

    private Credentials(CredentialFiles files, CredentialTexts texts, CredentialUse use, DateTimeOffset now)
    {
        if (files.Authority.Length > 0) _authorities = CertificatesOf(texts.Authority, files.Authority);
        else if (files.Loaded?.Authorities is { } authorities) _authorities = Copy(authorities);
        X509Certificate2Collection chain;
        if (files.Loaded?.Certificate is { } loaded)
        {
            (Certificate, chain) = (new X509Certificate2(loaded), Copy(files.Loaded.Intermediates ?? []));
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
        // A client's may come from another authority than the nodes'.
        FirstToEnd = use.HasFlag(CredentialUse.Server) && _authorities.Count > 0
            ? WayToAuthority(Certificate, chain, files).MinBy(link => link.NotAfter) : Certificate;
        Context = SslStreamCertificateContext.Create(Certificate, chain, offline: true);
    }

    public X509Certificate2? Certificate { get; }

    /// <summary>What a handshake shows; null: nothing.</summary>
    public SslStreamCertificateContext? Context { get; }

    public CertificateIdentity? Identity { get; }

    /// <summary>Of the certificate and, for a node, those that it rests on: with that one it is of no use.</summary>
    public X509Certificate2? FirstToEnd { get; }

    /// <summary>When the certificate's use ends, or the authority's last one when there is no other.</summary>
    public DateTimeOffset? Ends => FirstToEnd?.NotAfter
        ?? (_authorities.Count > 0 ? _authorities.Max(authority => authority.NotAfter) : null);

    /// <exception cref="CredentialException">They cannot be used.</exception>
    public static Credentials Load(CredentialFiles files, CredentialTexts texts, CredentialUse use,
        DateTimeOffset now) => new(files, texts, use, now);

    /// <summary>How the other side's certificate is judged; one for each connection, which adds to it.</summary>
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

    /// <summary>Copies stay usable after the application has disposed its own certificates.</summary>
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

    private List<X509Certificate2> WayToAuthority(X509Certificate2 certificate, X509Certificate2Collection between,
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

    /// <summary>A certificate that names no usages has all.</summary>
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
            // On Windows TLS takes no key that lives in memory alone.
            return OperatingSystem.IsWindows()
                ? X509CertificateLoader.LoadPkcs12(certificate.Export(X509ContentType.Pkcs12), null)
                : new X509Certificate2(certificate);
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

/// <summary>What the owner of credentials does with them.</summary>
[Flags]
internal enum CredentialUse
{
    Client = 1,
    Server = 2,
}
