using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using KvStore.Client;
using KvStore.Server.Configuration;

namespace KvStore.Fixtures;

/// <summary>
/// A test CA that issues valid and invalid certificates as files in a directory, which is deleted on disposal.
/// </summary>
public sealed class TestAuthority : IDisposable
{
    public const string ServerUsage = "1.3.6.1.5.5.7.3.1", ClientUsage = "1.3.6.1.5.5.7.3.2";
    private static readonly DateTimeOffset Begin = DateTimeOffset.UtcNow.AddDays(-100);
    private readonly string _directory = Directory.CreateTempSubdirectory("kvstore-tls-").FullName;
    private readonly X509Certificate2 _root;

    public TestAuthority()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        _root = RequestFor($"test {Guid.NewGuid():N}", key, isAuthority: true)
            .CreateSelfSigned(Begin, Begin.AddDays(1000));
        File = Write("ca.crt", _root.ExportCertificatePem());
    }

    /// <summary>Creates an intermediate CA that is signed by <paramref name="above"/>.</summary>
    public TestAuthority(TestAuthority above, int ends = 500)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using var signed = above.Sign(RequestFor($"middle {Guid.NewGuid():N}", key, isAuthority: true), 0, ends);
        _root = signed.CopyWithPrivateKey(key);
        File = Write("ca.crt", _root.ExportCertificatePem());
    }

    /// <summary>The path of the CA certificate.</summary>
    public string File { get; }

    /// <summary>Writes a certificate file and a key file whose names begin with <paramref name="name"/>.</summary>
    /// <returns>The path of the certificate. The path of the key ends with <c>.key</c>.</returns>
    public string Make(string name, string? uri, string[]? usages = null, int ends = 200, int begins = 0,
        DateTimeOffset? until = null)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = RequestFor(name, key, isAuthority: false);
        var names = new SubjectAlternativeNameBuilder();
        names.AddIpAddress(IPAddress.Loopback);
        if (uri is not null) names.AddUri(new Uri(uri));
        request.CertificateExtensions.Add(names.Build());
        request.CertificateExtensions.Add(new X509EnhancedKeyUsageExtension(
            [.. (usages ?? [ServerUsage, ClientUsage]).Select(usage => new Oid(usage))], false));
        using var certificate = Sign(request, begins, ends, until);
        Write($"{name}.key", key.ExportPkcs8PrivateKeyPem());
        return Write($"{name}.crt", certificate.ExportCertificatePem());
    }

    public string MakeClient(string name = "client", string cluster = "test") =>
        Make(name, $"kvstore://{cluster}/client/{name}", [ClientUsage]);

    public string MakeNode(ulong node) => Make($"node-{node}", $"kvstore://test/node/{node}");

    /// <summary>Appends the CA certificate to a file.</summary>
    public void AppendTo(string file) => System.IO.File.AppendAllText(file, "\n" + _root.ExportCertificatePem());

    public static string KeyOf(string certificate) => Path.ChangeExtension(certificate, ".key");

    /// <summary>Issues a certificate for the node, and returns the options with TLS configured to use it.</summary>
    public KvStoreServerOptions Secure(KvStoreServerOptions options, TlsMode mode)
    {
        var certificate = MakeNode(options.NodeId);
        return options with
        {
            Tls = mode, TlsAuthorityFile = File, TlsCertificateFile = certificate, TlsKeyFile = KeyOf(certificate),
        };
    }

    public KvClientOptions ClientOptions(string? certificate) => new()
    {
        AuthorityFile = File, CertificateFile = certificate, KeyFile = certificate is null ? null : KeyOf(certificate),
    };

    public string Write(string name, string text)
    {
        var file = Path.Combine(_directory, name);
        System.IO.File.WriteAllText(file, text);
        return file;
    }

    public void Dispose()
    {
        _root.Dispose();
        Directory.Delete(_directory, recursive: true);
    }

    private X509Certificate2 Sign(CertificateRequest request, int begins, int ends, DateTimeOffset? until = null)
    {
        using var key = _root.GetECDsaPrivateKey()!;
        return request.Create(_root.SubjectName, X509SignatureGenerator.CreateForECDsa(key), Begin.AddDays(begins),
            until ?? Begin.AddDays(ends), Guid.NewGuid().ToByteArray());
    }

    private static CertificateRequest RequestFor(string name, ECDsa key, bool isAuthority)
    {
        var request = new CertificateRequest($"CN={name}", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(isAuthority, false, 0, true));
        return request;
    }
}
