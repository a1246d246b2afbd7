using System.Globalization;
using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text.RegularExpressions;

namespace KvStore.Cli.Certificates;

/// <summary>
/// An offline certificate authority (CA). It uses ECDSA P-256 keys, which every TLS library supports. A certificate's
/// identity is a URI in its subject alternative names: <c>kvstore://CLUSTER/node/ID</c> or
/// <c>kvstore://CLUSTER/client/NAME</c>.
/// </summary>
internal sealed partial class OfflineCertificateAuthority : IDisposable
{
    public const string Name = "ca";
    private const string ServerUsage = "1.3.6.1.5.5.7.3.1", ClientUsage = "1.3.6.1.5.5.7.3.2";
    private const string Names = "2.5.29.17", ExtendedUsage = "2.5.29.37";
    /// <summary>
    /// Certificates are backdated by this much, so that a machine whose clock is behind accepts them.
    /// </summary>
    private static readonly TimeSpan ClockDifference = TimeSpan.FromHours(1);
    private readonly X509Certificate2 _certificate;
    private readonly CertificateFiles _files;
    private readonly string? _cluster;

    private OfflineCertificateAuthority(CertificateFiles files, string? cluster)
    {
        _files = files;
        _cluster = cluster;
        _certificate = files.Read();
        if (!_certificate.Extensions.OfType<X509BasicConstraintsExtension>().Any(basic => basic.CertificateAuthority))
            throw new CommandException(ExitCode.Error, $"{files.Certificate} is not a CA certificate");
    }

    public static X509Certificate2 Create(string directory, string cluster, int days)
    {
        var files = new CertificateFiles(directory, Name);
        files.MustBeNew();
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request =
            new CertificateRequest(SubjectOf(MustNameCluster(cluster)), key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(new X509SubjectKeyIdentifierExtension(request.PublicKey, false));
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(true, false, 0, critical: true));
        request.CertificateExtensions.Add(
            new X509KeyUsageExtension(X509KeyUsageFlags.KeyCertSign | X509KeyUsageFlags.CrlSign, critical: true));
        var now = Ambient.Time.GetUtcNow();
        var certificate = request.CreateSelfSigned(now - 2 * ClockDifference, now.AddDays(days));
        files.Write(certificate, key);
        return certificate;
    }

    /// <param name="directory">The directory that contains ca.crt and ca.key.</param>
    /// <param name="cluster">The cluster name, or null to use the CA's common name.</param>
    public static OfflineCertificateAuthority Open(string directory, string? cluster = null) =>
        new(new CertificateFiles(directory, Name), cluster);

    /// <summary>Issues a node certificate, which is valid for both server and client authentication.</summary>
    public X509Certificate2 IssueNode(CertificateFiles files, int node, IEnumerable<string> hosts, int days)
    {
        var names = new SubjectAlternativeNameBuilder();
        names.AddUri(UriFor("node", node.ToString(CultureInfo.InvariantCulture)));
        foreach (var host in hosts.Distinct())
        {
            if (IPAddress.TryParse(host, out var address)) names.AddIpAddress(address);
            else if (Uri.CheckHostName(host) == UriHostNameType.Dns) names.AddDnsName(host);
            else throw new CommandException(ExitCode.Usage, $"'{host}' is neither a host name nor an IP address");
        }

        return Issue(files, files.Name, names, [ServerUsage, ClientUsage], days);
    }

    public X509Certificate2 IssueClient(CertificateFiles files, string client, int days)
    {
        var names = new SubjectAlternativeNameBuilder();
        names.AddUri(UriFor("client", client));
        return Issue(files, client, names, [ClientUsage], days);
    }

    /// <summary>Reissues a certificate with the same names and usages, but with a new key and expiry date.</summary>
    public X509Certificate2 Renew(CertificateFiles files, int days)
    {
        using var old = files.ReadWithoutKey();
        return Sign(files, old.SubjectName,
            old.Extensions.Where(extension => extension.Oid!.Value is Names or ExtendedUsage), days);
    }

    /// <summary>Whether this CA signed the certificate, which may have expired.</summary>
    public bool HasIssued(X509Certificate2 certificate)
    {
        using var chain = new X509Chain();
        chain.ChainPolicy.TrustMode = X509ChainTrustMode.CustomRootTrust;
        chain.ChainPolicy.CustomTrustStore.Add(_certificate);
        chain.ChainPolicy.RevocationMode = X509RevocationMode.NoCheck;
        chain.ChainPolicy.DisableCertificateDownloads = true;
        // Ignore the overall result and check only the certificate's direct issuer, because this CA may be an
        // intermediate whose root certificate is not available here.
        _ = chain.Build(certificate);
        return chain.ChainElements is [var leaf, var issuer, ..] && issuer.Certificate.Equals(_certificate)
            && !leaf.ChainElementStatus.Any(status => status.Status.HasFlag(X509ChainStatusFlags.NotSignatureValid));
    }

    public void Dispose() => _certificate.Dispose();

    private X509Certificate2 Issue(CertificateFiles files, string commonName, SubjectAlternativeNameBuilder names,
        string[] usages, int days)
    {
        files.MustBeNew();
        return Sign(files, SubjectOf(commonName),
            [names.Build(), new X509EnhancedKeyUsageExtension([.. usages.Select(usage => new Oid(usage))], false)],
            days);
    }

    private X509Certificate2 Sign(CertificateFiles files, X500DistinguishedName subject,
        IEnumerable<X509Extension> extensions, int days)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest(subject, key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(false, false, 0, critical: true));
        request.CertificateExtensions.Add(
            new X509KeyUsageExtension(X509KeyUsageFlags.DigitalSignature, critical: true));
        foreach (var extension in extensions) request.CertificateExtensions.Add(extension);
        foreach (var signer in _certificate.Extensions.OfType<X509SubjectKeyIdentifierExtension>())
            request.CertificateExtensions.Add(
                X509AuthorityKeyIdentifierExtension.CreateFromSubjectKeyIdentifier(signer));
        var now = Ambient.Time.GetUtcNow();
        if (now >= _certificate.NotAfter)
            throw new CommandException(ExitCode.Error,
                $"{_files.Certificate} expired on {_certificate.NotAfter:yyyy-MM-dd}; create a new CA");
        var end = EndFor(files.Name, now, days);
        if (end > _certificate.NotAfter) end = _certificate.NotAfter;
        using var rsa = _certificate.GetRSAPrivateKey();
        using var curve = _certificate.GetECDsaPrivateKey();
        var signature = rsa is not null
            ? X509SignatureGenerator.CreateForRSA(rsa, RSASignaturePadding.Pkcs1)
            : X509SignatureGenerator.CreateForECDsa(
                curve ?? throw new CommandException(ExitCode.Error,
                    $"{_files.Key} is neither an ECDSA key nor an RSA key"));
        var certificate = request.Create(_certificate.SubjectName, signature, now - ClockDifference, end,
            RandomNumberGenerator.GetBytes(16));
        files.Write(certificate, key);
        return certificate;
    }

    /// <summary>
    /// Returns the expiry date, shortened by up to a twelfth of the lifetime depending on the name. This staggers the
    /// expiry of certificates that were issued together. Nodes 1 to 29 all get different offsets.
    /// </summary>
    private static DateTimeOffset EndFor(string name, DateTimeOffset now, int days)
    {
        const int Places = 30;
        var place = name.Aggregate(0, (sum, letter) => (sum * 10 + letter) % Places);
        return now.AddDays(days * (1 - place / (12.0 * Places)));
    }

    private string ClusterName()
    {
        if (_cluster is not null) return MustNameCluster(_cluster);
        var name = _certificate.GetNameInfo(X509NameType.SimpleName, forIssuer: false);
        return ClusterPattern().IsMatch(name)
            ? name
            : throw new CommandException(ExitCode.Usage,
                $"the common name of {_files.Certificate} is '{name}', which is not a valid cluster name; specify the "
                + "name with --cluster");
    }

    private Uri UriFor(string role, string name) =>
        new($"kvstore://{ClusterName()}/{role}/{Uri.EscapeDataString(name)}");

    private static string MustNameCluster(string cluster) => ClusterPattern().IsMatch(cluster)
        ? cluster
        : throw new CommandException(ExitCode.Usage,
            $"'{cluster}' is not a valid cluster name; use 1 to 63 lowercase letters, digits and hyphens, with no "
            + "hyphen at the start or end");

    private static X500DistinguishedName SubjectOf(string commonName)
    {
        var subject = new X500DistinguishedNameBuilder();
        subject.AddCommonName(commonName);
        return subject.Build();
    }

    [GeneratedRegex("^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$")]
    private static partial Regex ClusterPattern();
}
