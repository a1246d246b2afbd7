using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using KvStore.Client;
using KvStore.Protocol.Tls;
using KvStore.Server.Configuration;
using KvStore.Server.Tests.Transport;
using KvStore.Server.Tls;
using KvStore.Shared.Tls;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.Server.Tests.Tls;

/// <summary>The CA file holds only the issuing intermediate CA, as certificate managers deliver it.</summary>
public sealed class IntermediateAuthorityTests : IDisposable
{
    private readonly TestAuthority _root = new();
    private readonly TestAuthority _issuer;
    private readonly TestAuthority _sibling;

    public IntermediateAuthorityTests() => (_issuer, _sibling) = (new(_root), new(_root));

    [Fact]
    public async Task The_node_and_the_SDK_trust_it_and_not_its_sibling()
    {
        using var log = new LineLog();
        var node = new SingleNode { Loggers = log };
        node.Options = _issuer.Secure(node.Options, TlsMode.Required);
        WithChain(node.Options.TlsCertificateFile, _issuer, _root);
        try
        {
            await node.InitializeAsync();
            var options = _issuer.ClientOptions(_issuer.MakeClient());
            options.Timeout = options.ConnectTimeout = Patiently.Limit;
            await using var client = await KvClient.ConnectAsync(node.Options.ClientAddress, options);
            Assert.Null(await client.GetAsync("a"));

            await Assert.ThrowsAnyAsync<KvException>(() => KvClient.ConnectAsync(node.Options.ClientAddress,
                _issuer.ClientOptions(WithChain(_sibling.MakeClient("stranger"), _sibling, _root))));
            log.Await("its certificate (CN=stranger) is not accepted");
            var distrust = await Assert.ThrowsAnyAsync<KvException>(() =>
                KvClient.ConnectAsync(node.Options.ClientAddress, _sibling.ClientOptions(_issuer.MakeClient())));
            Assert.Contains("(CN=node-1) is not accepted", distrust.Message, StringComparison.Ordinal);
        }
        finally
        {
            await node.DisposeAsync();
        }
    }

    [Fact]
    public void Nodes_trust_each_other()
    {
        using NodeTls first = Open(1), second = Open(2);
        using End a = new(1, "cluster", tls: first), b = new(2, "cluster", tls: second);
        a.Start([a, b]);
        b.Start([a, b]);
        a.SendUntilReceived(b);
        b.SendUntilReceived(a);

        NodeTls Open(ulong node) => NodeTls.Open(
            _issuer.Secure(new KvStoreServerOptions { NodeId = node }, TlsMode.Required), NullLoggerFactory.Instance)!;
    }

    [Fact]
    public void Only_the_missing_root_is_forgiven()
    {
        using var below = new TestAuthority(_issuer);
        using var expired = new TestAuthority(_root, ends: 99);
        Assert.Null(Refusal(_issuer, _issuer.MakeNode(1)));
        Assert.Null(Refusal(_issuer, WithChain(below.MakeNode(1), below)));
        Assert.Contains("unknown", Refusal(_issuer, _root.MakeNode(1)), StringComparison.Ordinal);
        Assert.Contains("unknown", Refusal(_issuer, WithChain(_sibling.MakeNode(1), _issuer, _sibling, _root)),
            StringComparison.Ordinal);
        Assert.Contains("unknown", Refusal(_issuer, SignedWithAnotherKey()), StringComparison.Ordinal);
        Assert.Contains("expired", Refusal(expired, expired.MakeNode(1)), StringComparison.Ordinal);
        Assert.Contains("expired", Refusal(_issuer, _issuer.Make("past", null, ends: 99)), StringComparison.Ordinal);
        Assert.Contains("usage", Refusal(_issuer, _issuer.MakeClient()), StringComparison.Ordinal);
        Assert.Contains("not valid for this address",
            Refusal(_issuer, _issuer.MakeNode(1), SslPolicyErrors.RemoteCertificateNameMismatch),
            StringComparison.Ordinal);
    }

    [Fact]
    public void A_certificate_below_it_that_is_not_a_CA_cannot_issue()
    {
        var file = _issuer.MakeNode(1);
        using var node = X509Certificate2.CreateFromPemFile(file, TestAuthority.KeyOf(file));
        using var nodeKey = node.GetECDsaPrivateKey()!;
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using var issued = new CertificateRequest("CN=other", key, HashAlgorithmName.SHA256).Create(
            node.SubjectName, X509SignatureGenerator.CreateForECDsa(nodeKey), node.NotBefore, node.NotAfter, [1]);
        var chain = _issuer.Write("issued.crt", $"{issued.ExportCertificatePem()}\n{node.ExportCertificatePem()}");
        Assert.Contains("(CN=other) is not accepted", Refusal(_issuer, chain), StringComparison.Ordinal);
    }

    public void Dispose()
    {
        _sibling.Dispose();
        _issuer.Dispose();
        _root.Dispose();
    }

    private static string WithChain(string certificate, params TestAuthority[] chain)
    {
        foreach (var authority in chain) authority.AppendTo(certificate);
        return certificate;
    }

    /// <summary>
    /// Validates a server's certificate file as a TLS handshake does. Returns the reason for refusing the certificate,
    /// or null if it is accepted.
    /// </summary>
    private static string? Refusal(TestAuthority trusted, string file, SslPolicyErrors errors = SslPolicyErrors.None)
    {
        var files = new CredentialFiles(trusted.File, "", "");
        var presented = new X509Certificate2Collection();
        presented.ImportFromPemFile(file);
        var credentials = Credentials.Load(files, files.Read(), CredentialUse.Client, DateTimeOffset.UtcNow);
        using var chain = new X509Chain { ChainPolicy = credentials.NewPolicy() };
        chain.ChainPolicy.ExtraStore.AddRange(presented);
        chain.ChainPolicy.ApplicationPolicy.Add(new Oid(TestAuthority.ServerUsage));
        if (!chain.Build(presented[0])) errors |= SslPolicyErrors.RemoteCertificateChainErrors;
        return CertificateCheck.Refusal(presented[0], chain, errors);
    }

    /// <summary>
    /// Writes a certificate that names <c>_issuer</c> as its issuer but is signed with another key, and returns its
    /// path. Certificates look like this after a CA has been replaced by a new CA with the same name.
    /// </summary>
    private string SignedWithAnotherKey()
    {
        using var issuer = X509CertificateLoader.LoadCertificateFromFile(_issuer.File);
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using var certificate = new CertificateRequest("CN=other", key, HashAlgorithmName.SHA256).Create(
            issuer.SubjectName, X509SignatureGenerator.CreateForECDsa(key), issuer.NotBefore, issuer.NotAfter, [1]);
        return _issuer.Write("other.crt", certificate.ExportCertificatePem());
    }
}
