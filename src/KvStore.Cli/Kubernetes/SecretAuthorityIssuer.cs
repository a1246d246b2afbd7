using System.Globalization;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using KvStore.Cli.Certificates;

namespace KvStore.Cli.Kubernetes;

/// <summary>
/// Issues certificates from a CA in a secret that no pod mounts. A certificate is reissued when its names or the CA
/// change, and in the last third of its life.
/// </summary>
internal sealed class SecretAuthorityIssuer(KubernetesApi api, HelmRelease release, TimeProvider time, TextWriter log)
    : ICertificateIssuer
{
    private const int AuthorityDays = 3650, Days = 365;
    private const string AuthorityPrivateKey = "ca.key", NamesKey = "names";

    public string Name => "job";

    public async Task IssueAsync(IReadOnlyList<PodCertificate> certificates, CancellationToken cancellationToken)
    {
        var stored = await Secret.ReadAsync(api, release, release.AuthoritySecret, cancellationToken);
        List<Secret> secrets = [];
        foreach (var certificate in certificates)
            secrets.Add(await Secret.ReadAsync(api, release, certificate.Secret, cancellationToken));
        if (!stored.Exists)
        {
            if (secrets.Exists(secret => secret.Exists))
                throw new CommandException(ExitCode.Error, $"the secret {release.AuthoritySecret} is missing, and "
                    + "running nodes and clients would not trust a new CA; restore the secret, or delete the secrets "
                    + "of all certificates and restart all pods");
            await CreateAuthorityAsync(stored, cancellationToken);
        }

        using var scratch = new ScratchDirectory();
        scratch.Copy(stored, PodCertificate.AuthorityKey);
        scratch.Copy(stored, AuthorityPrivateKey);
        using var authority = OfflineCertificateAuthority.Open(scratch.Path, release.ClusterName);
        foreach (var (certificate, secret) in certificates.Zip(secrets))
        {
            var (trusted, names) = (stored[PodCertificate.AuthorityKey], NamesOf(certificate));
            if (secret[PodCertificate.AuthorityKey] == trusted && secret[NamesKey] == names
                && IsCurrent(secret[PodCertificate.CertificateKey], authority))
                continue;
            var files = new CertificateFiles(scratch.Path, $"{certificate.Role}-{certificate.Name}");
            using var issued = certificate.Role == PodCertificate.NodeRole
                ? authority.IssueNode(files, int.Parse(certificate.Name, CultureInfo.InvariantCulture),
                    certificate.Hosts, Days)
                : authority.IssueClient(files, certificate.Name, Days);
            (secret[PodCertificate.AuthorityKey], secret[NamesKey]) = (trusted, names);
            secret[PodCertificate.CertificateKey] = await File.ReadAllTextAsync(files.Certificate, cancellationToken);
            secret[PodCertificate.PrivateKey] = await File.ReadAllTextAsync(files.Key, cancellationToken);
            await secret.SaveAsync(cancellationToken);
            log.WriteLine($"kvctl: issued {certificate.UriIn(release)} into the secret {certificate.Secret}");
        }
    }

    public Task DeleteAsync(PodCertificate certificate, CancellationToken cancellationToken) =>
        api.DeleteAsync($"{release.Secrets}/{certificate.Secret}", cancellationToken);

    private string NamesOf(PodCertificate certificate) =>
        string.Join('\n', certificate.Hosts.Prepend(certificate.UriIn(release)));

    private async Task CreateAuthorityAsync(Secret secret, CancellationToken cancellationToken)
    {
        using var scratch = new ScratchDirectory();
        OfflineCertificateAuthority.Create(scratch.Path, release.ClusterName, AuthorityDays).Dispose();
        var files = new CertificateFiles(scratch.Path, OfflineCertificateAuthority.Name);
        secret[PodCertificate.AuthorityKey] = await File.ReadAllTextAsync(files.Certificate, cancellationToken);
        secret[AuthorityPrivateKey] = await File.ReadAllTextAsync(files.Key, cancellationToken);
        await secret.SaveAsync(cancellationToken);
    }

    private bool IsCurrent(string? pem, OfflineCertificateAuthority authority)
    {
        try
        {
            using var certificate = X509Certificate2.CreateFromPem(pem);
            var renewal = certificate.NotAfter - (certificate.NotAfter - certificate.NotBefore) / 3;
            return time.GetUtcNow() < renewal && authority.HasIssued(certificate);
        }
        catch (CryptographicException)
        {
            return false;
        }
    }
}
