namespace KvStore.Cli.Kubernetes;

/// <summary>
/// Writes issued certificates into the secrets that pods mount. Each pod loads its secret at a different time, so a new
/// CA is introduced in three steps, with a pause between them: all secrets trust both CAs, then all certificates are
/// replaced, and then the old CA is removed. An interrupted rotation starts again with the first step.
/// </summary>
internal sealed record CertificatePublisher(KubernetesApi Api, HelmRelease Release, ICertificateIssuer Issuer,
    TimeProvider Time, TextWriter Log)
{
    /// <summary>
    /// Waits until all pods have loaded their secrets. If it is null, a rotation stops after its first step.
    /// </summary>
    public Func<CancellationToken, Task>? AwaitPropagation { get; init; }

    /// <summary>The client secrets that are also delivered to another namespace.</summary>
    public IReadOnlyList<(string Namespace, string Secret)> Copies { get; init; } = [];

    /// <summary>The namespaces that receive the CAs alone, in <see cref="HelmRelease.TrustSecret"/>.</summary>
    public IReadOnlyList<string> TrustingNamespaces { get; init; } = [];

    public async Task PublishAsync(IReadOnlyList<PodCertificate> certificates, CancellationToken cancellationToken)
    {
        // Read the secrets only once, at the start. If another job changes a secret during a pause in the CA rotation,
        // saving this outdated copy then fails instead of overwriting the change.
        List<(PodCertificate Certificate, Secret Published)> secrets = [];
        foreach (var certificate in certificates)
            secrets.Add((certificate, await Secret.ReadAsync(Api, Release, certificate.Secret, cancellationToken)));
        var issued = await Issuer.IssueAsync(secrets, cancellationToken);
        var now = Time.GetUtcNow();
        List<(IssuedCertificate Old, IssuedCertificate New)> changes =
            [.. secrets.Select(secret => IssuedCertificate.In(secret.Published)).Zip(issued)];

        if (changes.Exists(change => IsFromAnotherAuthority(change.Old, change.New, now)))
        {
            var both = string.Concat(issued.Concat(changes.Select(change => change.Old))
                .SelectMany(each => each.EachAuthority).Distinct().Select(authority => $"{authority}\n"));
            await SaveAsync(changes.Select(
                change => (change.Old.SignerAt(now) is null ? change.New : change.Old) with { Authorities = both }));
            Log.WriteLine("kvctl: the CA has changed, and all secrets now trust both the old and the new CA");
            if (AwaitPropagation is null) return;
            await AwaitPropagation(cancellationToken);
            await SaveAsync(issued.Select(each => each with { Authorities = both }));
            await AwaitPropagation(cancellationToken);
        }
        await SaveAsync(issued);

        Task SaveAsync(IEnumerable<IssuedCertificate> contents) => SaveAllAsync(secrets, contents, cancellationToken);
    }

    private static bool IsFromAnotherAuthority(IssuedCertificate old, IssuedCertificate issued, DateTimeOffset now) =>
        old.SignerAt(now) is { } signer
        && (signer != issued.SignerAt(now) || !old.EachAuthority.ToHashSet().SetEquals(issued.EachAuthority));

    private async Task SaveAllAsync(List<(PodCertificate Certificate, Secret Published)> secrets,
        IEnumerable<IssuedCertificate> contents, CancellationToken cancellationToken)
    {
        foreach (var ((certificate, secret), content) in secrets.Zip(contents))
        {
            var isReissued = secret[PodCertificate.CertificateKey] != content.Certificate;
            if (!content.CopyTo(secret)) continue;
            if (isReissued) secret[PodCertificate.NamesKey] = certificate.NamesIn(Release);
            await secret.SaveAsync(cancellationToken);
            if (isReissued)
                Log.WriteLine($"kvctl: issued {certificate.UriIn(Release)} into the secret {certificate.Secret}");
        }

        foreach (var (space, name) in Copies)
        {
            var copy = await Secret.ReadAsync(Api, Release with { Namespace = space }, name, cancellationToken);
            if (IssuedCertificate.In(secrets.First(each => each.Certificate.Secret == name).Published).CopyTo(copy))
                await copy.SaveAsync(cancellationToken);
        }

        var authorities = secrets[0].Published[PodCertificate.AuthorityKey];
        foreach (var space in TrustingNamespaces)
        {
            var trust =
                await Secret.ReadAsync(Api, Release with { Namespace = space }, Release.TrustSecret, cancellationToken);
            if (trust[PodCertificate.AuthorityKey] == authorities) continue;
            trust[PodCertificate.AuthorityKey] = authorities;
            await trust.SaveAsync(cancellationToken);
        }
    }
}
