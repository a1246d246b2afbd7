using System.Text.Json.Nodes;

namespace KvStore.Cli.Kubernetes;

/// <summary>
/// Requests certificates from cert-manager, which also renews them. The Helm chart cannot create the Certificate
/// objects itself, because a node's certificate contains the id that the cluster assigns. Pods do not mount
/// cert-manager's secrets directly: cert-manager renews them one at a time, and each contains only its own signing CA,
/// so pods would not trust each other after a change of the CA.
/// </summary>
/// <param name="issuer">The <c>issuerRef</c> of the certificates.</param>
internal sealed class CertManagerIssuer(KubernetesApi api, HelmRelease release,
    (string Group, string Kind, string Name) issuer, TimeProvider time, TextWriter log) : ICertificateIssuer
{
    /// <summary>By default, cert-manager renews its CA this long before the CA expires.</summary>
    private static readonly TimeSpan AuthorityRenewal = TimeSpan.FromDays(30);

    public string Name => "cert-manager";

    public async Task<IReadOnlyList<IssuedCertificate>> IssueAsync(
        IReadOnlyList<(PodCertificate Certificate, Secret Published)> requests, CancellationToken cancellationToken)
    {
        List<PodCertificate> certificates = [.. requests.Select(request => request.Certificate)];
        foreach (var certificate in certificates)
        {
            var stored = await api.FindAsync($"{release.Certificates}/{certificate.Secret}", cancellationToken)
                ?? release.NewObject("cert-manager.io/v1", "Certificate", certificate.Secret);
            var (previous, spec) = (stored["spec"], SpecOf(certificate));
            if (JsonNode.DeepEquals(previous, spec)) continue;
            // Read the secret before changing the Certificate. The order matters if this job runs with the permissions
            // of the 0.4.0 chart: the read then fails before the Certificate is changed, so cert-manager keeps renewing
            // the secrets that the pods of that chart mount.
            var isOutdated = previous is not null
                && (await Secret.ReadAsync(api, release, SecretOf(certificate), cancellationToken)).Exists;
            stored["spec"] = spec;
            await api.SaveAsync(release.Certificates, stored, cancellationToken);
            if (isOutdated) await DiscardAsync(certificate, cancellationToken);
        }

        var issued = await AwaitAsync(certificates, cancellationToken);
        if (HaveOneAuthority(issued) && !issued[0].EachAuthority.Any(ExpiresSoon)) return issued;
        // Force all certificates to be reissued. cert-manager does not do that itself when it renews its CA, even if
        // the certificates outlive the old CA.
        foreach (var certificate in certificates) await DiscardAsync(certificate, cancellationToken);
        issued = await AwaitAsync(certificates, cancellationToken);
        return HaveOneAuthority(issued) ? issued : throw new CommandException(ExitCode.Error,
            $"the issuer {issuer.Name} has stored different CAs in ca.crt; run the job again when its CA is stable");
    }

    public async Task DeleteAsync(PodCertificate certificate, CancellationToken cancellationToken)
    {
        // Delete the Certificate first, because cert-manager would otherwise recreate the secret.
        await api.DeleteAsync($"{release.Certificates}/{certificate.Secret}", cancellationToken);
        await DiscardAsync(certificate, cancellationToken);
        await api.DeleteAsync($"{release.Secrets}/{certificate.Secret}", cancellationToken);
    }

    /// <summary>
    /// Returns the name of the secret that cert-manager writes. The dot prevents a collision with the name of a
    /// client's secret.
    /// </summary>
    private static string SecretOf(PodCertificate certificate) => $"{certificate.Secret}.issued";

    private static bool HaveOneAuthority(List<IssuedCertificate> issued) =>
        issued.TrueForAll(each => each.Authorities == issued[0].Authorities);

    private bool ExpiresSoon(string authority)
    {
        using var certificate = IssuedCertificate.Parse(authority);
        return certificate?.NotAfter < time.GetLocalNow().DateTime + AuthorityRenewal;
    }

    /// <summary>Makes cert-manager issue the certificate again.</summary>
    private Task DiscardAsync(PodCertificate certificate, CancellationToken cancellationToken) =>
        api.DeleteAsync($"{release.Secrets}/{SecretOf(certificate)}", cancellationToken);

    private async Task<List<IssuedCertificate>> AwaitAsync(List<PodCertificate> certificates,
        CancellationToken cancellationToken)
    {
        var wait = new LoggingPollDelay(log);
        List<IssuedCertificate> all = [];
        foreach (var name in certificates.Select(SecretOf))
        {
            IssuedCertificate issued;
            while ((issued = IssuedCertificate.In(await Secret.ReadAsync(api, release, name, cancellationToken)))
                .Certificate.Length == 0)
                await wait.PauseAsync($"cert-manager has not written the secret {name} yet", cancellationToken);
            if (issued.Authorities.Length == 0)
                throw new CommandException(ExitCode.Error, $"the issuer {issuer.Name} has stored no ca.crt in the "
                    + $"secret {name}; use an issuer of a private CA, such as the type CA or Vault");
            all.Add(issued);
        }
        return all;
    }

    private JsonObject SpecOf(PodCertificate certificate)
    {
        var isNode = certificate.Role == PodCertificate.NodeRole;
        var spec = new JsonObject
        {
            ["secretName"] = SecretOf(certificate),
            ["secretTemplate"] = new JsonObject { ["labels"] = new JsonObject { ["kvstore-release"] = release.Name } },
            ["commonName"] = isNode ? $"node-{certificate.Name}" : certificate.Name,
            ["uris"] = ArrayOf([certificate.UriIn(release)]),
            ["usages"] = ArrayOf(
                isNode ? ["digital signature", "client auth", "server auth"] : ["digital signature", "client auth"]),
            ["privateKey"] = new JsonObject
            {
                ["algorithm"] = "ECDSA", ["size"] = 256, ["encoding"] = "PKCS8", ["rotationPolicy"] = "Always",
            },
            ["issuerRef"] = new JsonObject { ["group"] = issuer.Group, ["kind"] = issuer.Kind, ["name"] = issuer.Name },
        };
        if (isNode) spec["dnsNames"] = ArrayOf(certificate.Hosts);
        return spec;
    }

    private static JsonArray ArrayOf(IReadOnlyList<string> items) => new([.. items.Select(item => (JsonNode)item)]);
}
