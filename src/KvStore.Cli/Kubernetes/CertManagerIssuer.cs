using System.Text.Json.Nodes;

namespace KvStore.Cli.Kubernetes;

/// <summary>
/// Requests certificates from cert-manager, which also renews them. The chart cannot template these objects, because a
/// node's certificate contains the id that the cluster assigns.
/// </summary>
/// <param name="issuer">The <c>issuerRef</c> of the certificates.</param>
internal sealed class CertManagerIssuer(KubernetesApi api, HelmRelease release,
    (string Group, string Kind, string Name) issuer, TextWriter log) : ICertificateIssuer
{
    public string Name => "cert-manager";

    public async Task IssueAsync(IReadOnlyList<PodCertificate> certificates, CancellationToken cancellationToken)
    {
        foreach (var certificate in certificates)
        {
            var stored = await api.FindAsync($"{release.Certificates}/{certificate.Secret}", cancellationToken)
                ?? release.NewObject("cert-manager.io/v1", "Certificate", certificate.Secret);
            var spec = SpecOf(certificate);
            if (JsonNode.DeepEquals(stored["spec"], spec)) continue;
            stored["spec"] = spec;
            await api.SaveAsync(release.Certificates, stored, cancellationToken);
        }

        var wait = new ReportedWait(log);
        foreach (var certificate in certificates)
        {
            Secret secret;
            while ((secret = await Secret.ReadAsync(api, release, certificate.Secret, cancellationToken))
                [PodCertificate.CertificateKey] is not { Length: > 0 })
                await wait.PauseAsync($"cert-manager has not issued the certificate {certificate.Secret} yet",
                    cancellationToken);
            if (secret[PodCertificate.AuthorityKey] is not { Length: > 0 })
                throw new CommandException(ExitCode.Error, $"the issuer {issuer.Name} has stored no ca.crt in the "
                    + $"secret {certificate.Secret}; use an issuer of a private CA, such as the type CA or Vault");
        }
    }

    public async Task DeleteAsync(PodCertificate certificate, CancellationToken cancellationToken)
    {
        // Delete the Certificate first, because cert-manager would otherwise recreate the secret.
        await api.DeleteAsync($"{release.Certificates}/{certificate.Secret}", cancellationToken);
        await api.DeleteAsync($"{release.Secrets}/{certificate.Secret}", cancellationToken);
    }

    private JsonObject SpecOf(PodCertificate certificate)
    {
        var isNode = certificate.Role == PodCertificate.NodeRole;
        var spec = new JsonObject
        {
            ["secretName"] = certificate.Secret,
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
