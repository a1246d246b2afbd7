namespace KvStore.Cli.Kubernetes;

/// <summary>The source of a release's certificates. <see cref="CertificatePublisher"/> delivers them to pods.</summary>
internal interface ICertificateIssuer
{
    /// <summary>
    /// The name of this kind of issuer. A cluster cannot switch to another kind after its installation.
    /// </summary>
    string Name { get; }

    /// <summary>Returns a current certificate for each secret, in the same order and from the same CA.</summary>
    Task<IReadOnlyList<IssuedCertificate>> IssueAsync(
        IReadOnlyList<(PodCertificate Certificate, Secret Published)> requests, CancellationToken cancellationToken);

    /// <summary>Deletes a certificate and its key.</summary>
    Task DeleteAsync(PodCertificate certificate, CancellationToken cancellationToken);
}
