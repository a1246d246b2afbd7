using System.Text.Json.Nodes;

namespace KvStore.Chart;

/// <summary>
/// Installs the chart with certificates from a fake cert-manager, and with zones that are set in the Helm values.
/// </summary>
internal static class CertManagerScenario
{
    public static async Task RunAsync(InstalledRelease release, Kubelet kubelet)
    {
        await Definitions.InstallAsync(release.Api, "cert-manager.io", "Certificate");
        await Shell.RunAsync(RotationCheck.CreateAuthority);
        kubelet.Run(IssueMissingAsync(release.Api));
        var commands = InstalledRelease.CommandsOf("Install");
        foreach (var command in commands.TakeWhile(line => !line.StartsWith("helm "))) await Shell.RunAsync(command);
        await Shell.RunAsync(commands.First(line => line.StartsWith("helm ")) + " --wait --set backup.enabled=false "
            + "--set tls.certManager.enabled=true,tls.certManager.issuerRef.name=ca "
            + $"--set 'topology.zones={{zone-2,zone-1}}' {RotationCheck.Values} "
            + "--set podSecurityContext.runAsUser=1000680000,podSecurityContext.fsGroup=1000680000");
        await release.AwaitNodesAsync(1, 2, 3);
        var zones = kubelet.ReadyNodes.OrderBy(pod => pod.Name).Select(pod => Kubelet.ZoneOf(pod.Machine));
        Check.Equal("zone-2 zone-1 zone-2", string.Join(' ', zones), "the zones of the nodes");
        Check.That(await release.Api.SecretAsync("kvstore-ca") is null, "The chart has created a CA of its own.");

        // Replace the CA, and let cert-manager renew only the certificate of node 2 with it.
        await Shell.RunAsync($"{RotationCheck.CreateAuthority}; kubectl delete secret kvstore-2-tls.issued");
        await RotationCheck.RunAsync(release);
    }

    private static async Task IssueMissingAsync(ApiServer api)
    {
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(500));
        while (await timer.WaitForNextTickAsync())
        {
            var certificates = await api.FindAsync("/apis/cert-manager.io/v1/namespaces/kvstore/certificates");
            foreach (var spec in certificates.Items("items").Select(certificate => certificate["spec"]))
                if (await api.SecretAsync(spec.Text("secretName")) is null) await IssueAsync(spec);
        }
    }

    /// <summary>Simulates cert-manager with a CA issuer, which signs exactly the requested names and usages.</summary>
    private static async Task IssueAsync(JsonNode? spec)
    {
        var names = spec.Items("uris").Select(uri => $"URI:{uri}")
            .Concat(spec.Items("dnsNames").Select(host => $"DNS:{host}"));
        var usages = spec.Items("usages").Select(usage => $"{usage}").Where(usage => usage.EndsWith(" auth"))
            .Select(usage => usage.Replace(" auth", "Auth"));
        await Shell.RunAsync($"""
            cd "$(dirname "$KUBECONFIG")"
            openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes \
              -days 60 -CA ca.crt -CAkey ca.key -subj /CN={spec.Text("commonName")} \
              -addext basicConstraints=CA:FALSE -addext subjectAltName={string.Join(',', names)} \
              -addext extendedKeyUsage={string.Join(',', usages)} -keyout tls.key -out tls.crt
            kubectl create secret generic {spec.Text("secretName")} --from-file=ca.crt,tls.crt,tls.key
            """);
    }
}
