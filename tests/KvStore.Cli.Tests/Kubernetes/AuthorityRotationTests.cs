using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Text.Json.Nodes;
using KvStore.Cli.Certificates;
using KvStore.Cli.Kubernetes;

namespace KvStore.Cli.Tests.Kubernetes;

/// <summary>Tests the rotation of a CA to a new CA that has the same name and a different key.</summary>
public sealed class AuthorityRotationTests : IDisposable
{
    private readonly FakeKubernetes _kubernetes = new();
    private readonly ScratchDirectory _authorities = new();

    /// <summary>
    /// The certificates that pods may still be using. The set holds every version of the mounted secrets that has
    /// existed since the rotation last waited for pods to reload them.
    /// </summary>
    private readonly HashSet<IssuedCertificate> _loaded = [];

    private string _authority = "";

    private HelmRelease Release => _kubernetes.Release;

    private List<string> Mounted => [.. _kubernetes.Objects.Keys.Where(path => path.Contains("/secrets/kv-",
        StringComparison.Ordinal) && path.Split('-')[^1] is "tls" or "admin" or "app")];

    public void Dispose()
    {
        _kubernetes.Dispose();
        _authorities.Dispose();
    }

    [Theory]
    [InlineData("job")]
    [InlineData("cert-manager has renewed one certificate")]
    [InlineData("cert-manager has renewed only its CA")]
    public async Task All_pods_trust_each_other_during_a_rotation(string source)
    {
        var publisher = _kubernetes.Publisher();
        if (source != "job")
            publisher = publisher with
            {
                Issuer = new CertManagerIssuer(_kubernetes.Api, Release, ("g", "k", "n"), publisher.Time,
                    publisher.Log),
            };
        var renewal = publisher with { Copies = [("other", "kv-client-app")] };
        _kubernetes.BeforeRequest = ObserveAsync;
        await ReplaceAuthorityAsync("old", days: source.EndsWith("its CA", StringComparison.Ordinal) ? 20 : 90);
        await _kubernetes.Hooks.PrepareAsync(3, null, ["app"], publisher, default);
        await _kubernetes.Hooks.RenewAsync(["app"], renewal, default);
        Load();
        AssertMutualTrust();

        await ReplaceAuthorityAsync("new", days: 90);
        if (source.EndsWith("one certificate", StringComparison.Ordinal))
            _kubernetes.Objects.Remove($"{Release.Secrets}/kv-2-tls.issued");
        // The next two calls run like Helm hooks, which do not wait for pods to reload their secrets. They must
        // therefore not replace any certificate.
        await _kubernetes.Hooks.PrepareAsync(3, null, ["app"], publisher, default);
        await _kubernetes.Hooks.RenewAsync(["app"], renewal, default);
        await _kubernetes.Hooks.RenewAsync(["app"], renewal with { AwaitPropagation = PauseAsync }, default);
        await PauseAsync(default);

        Assert.Equal(3 + 2 + 1, Mounted.Count);
        var trusted = await File.ReadAllTextAsync($"{_authority}/ca.crt");
        Assert.All(_loaded, each => Assert.Equal(trusted, each.Authorities));
    }

    private async Task ReplaceAuthorityAsync(string name, int days)
    {
        _authority = Directory.CreateDirectory($"{_authorities.Path}/{name}").FullName;
        OfflineCertificateAuthority.Create(_authority, "same", days).Dispose();
        await StoreAsync("kv-ca", ("ca.crt", "ca.crt"), ("ca.key", "ca.key"));
    }

    private async Task StoreAsync(string name, params (string Key, string File)[] entries)
    {
        var secret = Release.NewObject("v1", "Secret", name);
        secret["metadata"]!["resourceVersion"] = "0";
        secret["data"] = new JsonObject();
        foreach (var (key, file) in entries)
            secret["data"]![key] = Convert.ToBase64String(await File.ReadAllBytesAsync($"{_authority}/{file}"));
        _kubernetes.Objects[$"{Release.Secrets}/{name}"] = secret;
    }

    /// <summary>
    /// Runs before each request to the API server. It records the current secrets as loaded, because pods can load them
    /// at any time, and issues missing certificates as cert-manager would.
    /// </summary>
    private async Task ObserveAsync(string request)
    {
        if (_loaded.Count > 0) Load();
        if (request.Split(' ') is not ["GET", var path] || !path.EndsWith(".issued", StringComparison.Ordinal)
            || _kubernetes.Objects.ContainsKey(path)) return;
        using var authority = OfflineCertificateAuthority.Open(_authority);
        var file = $"{Guid.NewGuid()}";
        authority.IssueClient(new CertificateFiles(_authority, file), "any", days: 90).Dispose();
        await StoreAsync(path.Split('/')[^1], ("ca.crt", "ca.crt"), ("tls.crt", $"{file}.crt"),
            ("tls.key", $"{file}.key"));
    }

    private Task PauseAsync(CancellationToken cancellationToken)
    {
        Load();
        AssertMutualTrust();
        _loaded.Clear();
        Load();
        return Task.CompletedTask;
    }

    private void Load() => _loaded.UnionWith(Mounted.Select(path =>
    {
        return new IssuedCertificate(Text("ca.crt"), Text("tls.crt"), "");

        string Text(string key) =>
            Encoding.UTF8.GetString(Convert.FromBase64String((string)_kubernetes.Objects[path]["data"]![key]!));
    }));

    private void AssertMutualTrust()
    {
        foreach (var authorities in _loaded.Select(each => each.Authorities).Distinct())
        {
            using var chain = new X509Chain();
            chain.ChainPolicy.TrustMode = X509ChainTrustMode.CustomRootTrust;
            chain.ChainPolicy.RevocationMode = X509RevocationMode.NoCheck;
            chain.ChainPolicy.CustomTrustStore.ImportFromPem(authorities);
            foreach (var presented in _loaded)
            {
                using var certificate = X509Certificate2.CreateFromPem(presented.Certificate);
                Assert.True(chain.Build(certificate), $"{certificate.Subject} is not trusted by every pod.");
            }
        }
    }
}
