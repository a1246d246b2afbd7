namespace KvStore.Cli.Kubernetes;

/// <summary>Keeps the certificates of a release in their secrets.</summary>
internal interface ICertificateIssuer
{
    /// <summary>Identifies the kind of issuer, which a cluster cannot change because its CA would change.</summary>
    string Name { get; }

    /// <summary>Returns when each secret holds a current certificate. Certificates that are current are kept.</summary>
    Task IssueAsync(IReadOnlyList<PodCertificate> certificates, CancellationToken cancellationToken);

    /// <summary>Deletes a certificate and its key.</summary>
    Task DeleteAsync(PodCertificate certificate, CancellationToken cancellationToken);
}
