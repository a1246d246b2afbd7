using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace KvStore.Cli.Tests;

public sealed class CertificateTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("kvctl-cert").FullName;

    [Fact]
    public async Task Certificates_of_nodes_and_clients_lead_to_their_authority_and_name_what_they_are_for()
    {
        await Make("create ca --cluster shop");
        await Make("create node 1 --host 10.0.0.1 --host db1.example");
        await Make("create client app");
        using var node = Read("node-1");
        Assert.True(Leads(node, "1.3.6.1.5.5.7.3.1"));
        Assert.True(Leads(node, "1.3.6.1.5.5.7.3.2"));
        Assert.True(node.MatchesHostname("10.0.0.1"));
        Assert.True(node.MatchesHostname("db1.example"));
        Assert.True(node.MatchesHostname("localhost"));
        Assert.Contains("kvstore://shop/node/1", NamesOf(node), StringComparison.Ordinal);
        using var client = Read("client-app");
        Assert.False(Leads(client, "1.3.6.1.5.5.7.3.1"));
        Assert.True(Leads(client, "1.3.6.1.5.5.7.3.2"));
        Assert.Contains("kvstore://shop/client/app", NamesOf(client), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Only_the_owner_reads_a_key()
    {
        await Make("create ca");
        await Make("create node 1");
        if (OperatingSystem.IsWindows()) return;
        foreach (var key in Directory.GetFiles(_directory, "*.key"))
            Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(key));
    }

    [Fact]
    public async Task Certificates_that_are_made_together_end_on_different_days()
    {
        await Make("create ca");
        for (var node = 1; node <= 12; node++) await Make($"create node {node}");
        Assert.Equal(12, Enumerable.Range(1, 12).Select(node => Read($"node-{node}").NotAfter.Date).Distinct().Count());
    }

    [Fact]
    public async Task A_renewed_certificate_has_the_same_names_a_new_key_and_a_later_end()
    {
        await Make("create ca");
        await Make("create node 1 --host 10.0.0.1 --days 2");
        using var before = Read("node-1");
        await Make("renew");
        using var after = Read("node-1");
        Assert.Equal((before.Subject, NamesOf(before)), (after.Subject, NamesOf(after)));
        Assert.NotEqual(before.GetPublicKeyString(), after.GetPublicKeyString());
        Assert.True(after.NotAfter > before.NotAfter.AddDays(300));
        Assert.True(Leads(after, "1.3.6.1.5.5.7.3.1"));
    }

    [Theory]
    [InlineData("create node 1", 1, "does not exist")]
    [InlineData("create ca --cluster a/b", 2, "'a/b' is not a valid cluster name")]
    [InlineData("create node 0", 2, "NODE must be a positive integer")]
    [InlineData("create client a/b", 2, "NAME must have")]
    [InlineData("create ca --days 0", 2, "--days is 0")]
    public async Task What_cannot_be_made_is_told_in_a_line(string command, int code, string mention) =>
        await Refuses(command, code, mention);

    [Fact]
    public async Task Nothing_that_is_there_is_overwritten_and_nothing_signed_with_another_key()
    {
        await Make("create ca");
        await Make("create node 1");
        await Refuses("create ca", 1, "ca.crt already exists");
        await Refuses("create node 1", 1, "node-1.crt already exists");
        await Refuses("create node 2 --host a_b!", 2, "'a_b!' is neither");
        await Refuses("renew ca", 2, "not renewed but replaced");
        await Refuses("renew node-7", 1, "does not exist");
        File.Copy(Path.Combine(_directory, "node-1.key"), Path.Combine(_directory, "ca.key"), overwrite: true);
        await Refuses("create node 2", 1, "are not a matching certificate and key");
        Assert.False(File.Exists(Path.Combine(_directory, "node-2.key")));
    }

    [Fact]
    public async Task An_authority_that_was_just_made_elsewhere_signs_with_RSA()
    {
        using var key = RSA.Create(2048);
        var request = new CertificateRequest("CN=Firm", key, HashAlgorithmName.SHA256, RSASignaturePadding.Pkcs1);
        await File.WriteAllTextAsync(Path.Combine(_directory, "ca.key"), key.ExportPkcs8PrivateKeyPem());
        WriteAuthority();
        await Refuses("create node 1 --cluster shop", 1, "ca.crt is not a CA certificate");
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(true, false, 0, true));
        WriteAuthority();
        await Make("create node 1 --cluster shop");
        using var node = Read("node-1");
        Assert.True(Leads(node, "1.3.6.1.5.5.7.3.1"));

        void WriteAuthority()
        {
            var now = DateTimeOffset.UtcNow;
            using var authority = request.CreateSelfSigned(now.AddMinutes(-1), now.AddDays(9));
            File.WriteAllText(Path.Combine(_directory, "ca.crt"), authority.ExportCertificatePem());
        }
    }

    [Fact]
    public async Task A_renewal_needs_no_old_key()
    {
        await Make("create ca");
        await Make("create node 1");
        File.Delete(Path.Combine(_directory, "node-1.key"));
        await Make("renew");
        Assert.True(File.Exists(Path.Combine(_directory, "node-1.key")));
    }

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    private async Task Make(string command)
    {
        var run = await RunAsync(command);
        Assert.True(run.ExitCode == 0, run.Error);
    }

    private async Task Refuses(string command, int code, string mention)
    {
        var run = await RunAsync(command);
        Assert.Equal((code, ""), (run.ExitCode, run.Output));
        Assert.Contains(mention, run.Error, StringComparison.Ordinal);
    }

    private Task<CliRun> RunAsync(string command) =>
        CliRun.OfAsync(["cert", .. command.Split(' '), "--directory", _directory]);

    private X509Certificate2 Read(string name) =>
        X509CertificateLoader.LoadCertificateFromFile(Path.Combine(_directory, $"{name}.crt"));

    private static string NamesOf(X509Certificate2 certificate) =>
        System.Text.Encoding.ASCII.GetString(
            certificate.Extensions.OfType<X509SubjectAlternativeNameExtension>().Single().RawData);

    private bool Leads(X509Certificate2 certificate, string usage)
    {
        using var authority = Read("ca");
        using var chain = new X509Chain();
        chain.ChainPolicy.TrustMode = X509ChainTrustMode.CustomRootTrust;
        chain.ChainPolicy.CustomTrustStore.Add(authority);
        chain.ChainPolicy.RevocationMode = X509RevocationMode.NoCheck;
        chain.ChainPolicy.DisableCertificateDownloads = true;
        chain.ChainPolicy.ApplicationPolicy.Add(new Oid(usage));
        return chain.Build(certificate);
    }
}
