using System.Globalization;
using KvStore.Cli.Certificates;

namespace KvStore.Cli.Kubernetes;

/// <summary>
/// Issues certificates from a CA in a secret that no pod mounts. A certificate is reissued when its names or the CA
/// change, and in the last third of its life.
/// </summary>
internal sealed class SecretAuthorityIssuer(KubernetesApi api, HelmRelease release, TimeProvider time)
    : ICertificateIssuer
{
    private const int AuthorityDays = 3650, Days = 365;
    private const string AuthorityPrivateKey = "ca.key";

    public string Name => "job";

    public async Task<IReadOnlyList<IssuedCertificate>> IssueAsync(
        IReadOnlyList<(PodCertificate Certificate, Secret Published)> requests, CancellationToken cancellationToken)
    {
        var stored = await Secret.ReadAsync(api, release, release.AuthoritySecret, cancellationToken);
        if (!stored.Exists)
        {
            if (requests.Any(request => request.Published.Exists))
                throw new CommandException(ExitCode.Error, $"the secret {release.AuthoritySecret} is missing, and "
                    + "running nodes and clients would not trust a new CA; restore the secret, or create it with a "
                    + "new ca.crt and ca.key to rotate the CA");
            await CreateAuthorityAsync(stored, cancellationToken);
        }

        using var scratch = new ScratchDirectory();
        scratch.Copy(stored, PodCertificate.AuthorityKey);
        scratch.Copy(stored, AuthorityPrivateKey);
        using var authority = OfflineCertificateAuthority.Open(scratch.Path, release.ClusterName);
        return [.. requests.Select(request => Issue(request.Certificate, request.Published))];

        IssuedCertificate Issue(PodCertificate certificate, Secret published)
        {
            var kept = IssuedCertificate.In(published) with { Authorities = stored[PodCertificate.AuthorityKey]! };
            if (published[PodCertificate.NamesKey] == certificate.NamesIn(release) && IsCurrent(kept, authority))
                return kept;
            var files = new CertificateFiles(scratch.Path, $"{certificate.Role}-{certificate.Name}");
            using var issued = certificate.Role == PodCertificate.NodeRole
                ? authority.IssueNode(files, int.Parse(certificate.Name, CultureInfo.InvariantCulture),
                    certificate.Hosts, Days)
                : authority.IssueClient(files, certificate.Name, Days);
            return kept with { Certificate = File.ReadAllText(files.Certificate), Key = File.ReadAllText(files.Key) };
        }
    }

    public Task DeleteAsync(PodCertificate certificate, CancellationToken cancellationToken) =>
        api.DeleteAsync($"{release.Secrets}/{certificate.Secret}", cancellationToken);

    private async Task CreateAuthorityAsync(Secret secret, CancellationToken cancellationToken)
    {
        using var scratch = new ScratchDirectory();
        OfflineCertificateAuthority.Create(scratch.Path, release.ClusterName, AuthorityDays).Dispose();
        var files = new CertificateFiles(scratch.Path, OfflineCertificateAuthority.Name);
        secret[PodCertificate.AuthorityKey] = await File.ReadAllTextAsync(files.Certificate, cancellationToken);
        secret[AuthorityPrivateKey] = await File.ReadAllTextAsync(files.Key, cancellationToken);
        await secret.SaveAsync(cancellationToken);
    }

    private bool IsCurrent(IssuedCertificate published, OfflineCertificateAuthority authority)
    {
        using var certificate = IssuedCertificate.Parse(published.Certificate);
        return certificate is not null && authority.HasIssued(certificate)
            && time.GetUtcNow() < certificate.NotAfter - (certificate.NotAfter - certificate.NotBefore) / 3;
    }
}
