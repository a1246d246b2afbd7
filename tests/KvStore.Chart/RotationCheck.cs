namespace KvStore.Chart;

/// <summary>
/// Runs the manual's section "Rotate the CA" after the CA has been replaced, and checks the secrets that pods mount.
/// </summary>
internal static class RotationCheck
{
    /// <summary>
    /// The Helm values for the rotation. They set the propagation wait to 13 s, which is enough because nodes and
    /// clients reload changed certificate files within 10 s.
    /// </summary>
    public const string Values = "--set tls.propagation=13s";

    /// <summary>Writes ca.crt and ca.key into the test's directory. The CA always has the same name.</summary>
    public const string CreateAuthority = """
        cd "$(dirname "$KUBECONFIG")"
        openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90 -subj /CN=issuer \
          -keyout ca.key -out ca.crt
        """;

    public static async Task RunAsync(InstalledRelease release)
    {
        var api = release.Api;
        var old = (await api.SecretAsync("kvstore-1-tls"))!;
        var authority = await Shell.RunAsync("""cat "$(dirname "$KUBECONFIG")/ca.crt" """);
        await InstalledRelease.FollowAsync("Rotate the CA");
        var first = old;
        await Check.UntilAsync(
            async () => (first = (await api.SecretAsync("kvstore-1-tls"))!)["ca.crt"] != old["ca.crt"],
            "the job has changed a node's secret");
        Check.That(first["ca.crt"].Contains(old["ca.crt"].Trim()) && first["ca.crt"].Contains(authority),
            "A node does not trust both CAs during the rotation.");
        Check.Equal(old["tls.crt"], first["tls.crt"], "a node's certificate before all pods trust the new CA");
        await Shell.RunAsync("kubectl wait job/rotate --for=condition=Complete --timeout=5m");
        foreach (var name in (string[])["kvstore-1-tls", "kvstore-3-tls", "kvstore-client-backup"])
            Check.Equal(authority, (await api.SecretAsync(name))?["ca.crt"].Trim(), $"the CA of {name}");
        // AwaitNodesAsync connects with a new client that trusts only the new CA, so it also checks the rotation.
        await release.AwaitNodesAsync(1, 2, 3);
    }
}
