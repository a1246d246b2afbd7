namespace KvStore.Cli.Kubernetes;

/// <summary>The source of a release's certificates. <see cref="CertificatePublisher"/> delivers them to pods.</summary>
internal interface ICertificateIssuer
{
    /// <summary>Identifies the kind of issuer, which a cluster cannot change.</summary>
    string Name { get; }

    /// <summary>Returns a current certificate for each secret, in the same order and from the same CA.</summary>
    Task<IReadOnlyList<IssuedCertificate>> IssueAsync(
        IReadOnlyList<(PodCertificate Certificate, Secret Published)> requests, CancellationToken cancellationToken);

    /// <summary>Deletes a certificate and its key.</summary>
    Task DeleteAsync(PodCertificate certificate, CancellationToken cancellationToken);
}
