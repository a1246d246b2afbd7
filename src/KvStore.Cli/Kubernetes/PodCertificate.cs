namespace KvStore.Cli.Kubernetes;

/// <summary>A certificate that is stored with its key in a secret of its own.</summary>
/// <param name="Secret">The secret's name.</param>
/// <param name="Role">The role in the certificate's URI.</param>
/// <param name="Name">The node id or the user name.</param>
/// <param name="Hosts">The host names at which clients reach a node.</param>
internal sealed record PodCertificate(string Secret, string Role, string Name, IReadOnlyList<string> Hosts)
{
    public const string NodeRole = "node", ClientRole = "client";

    /// <summary>The keys of the secret, which are those that cert-manager uses.</summary>
    public const string AuthorityKey = "ca.crt", CertificateKey = "tls.crt", PrivateKey = "tls.key";

    /// <summary>The key under which the secret lists the names in its certificate.</summary>
    public const string NamesKey = "names";

    public string NamesIn(HelmRelease release) => string.Join('\n', Hosts.Prepend(UriIn(release)));

    public string UriIn(HelmRelease release) => $"kvstore://{release.ClusterName}/{Role}/{Name}";
}
