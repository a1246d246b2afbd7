using KvStore.Cli.Membership;
using KvStore.Client;
using KvStore.Client.Users;

namespace KvStore.Cli.Kubernetes;

/// <summary>The work of the chart's jobs. Each method can be interrupted and repeated.</summary>
internal sealed class ReleaseHooks(KubernetesApi api, HelmRelease release, CommandContext context)
{
    private const int VotersToSpareOne = 3;

    /// <summary>Whether the cluster accepts the tokens of service accounts, as the issuer "kubernetes".</summary>
    public bool TrustsServiceAccounts { get; init; }

    /// <summary>Runs before Helm applies the templates, and provides all that the pods need to start.</summary>
    /// <param name="storageSize">The size of a node's volume, or null to leave the volumes alone.</param>
    public async Task PrepareAsync(int replicas, string? storageSize, IReadOnlyList<string> clients,
        CertificatePublisher publisher, CancellationToken cancellationToken)
    {
        var issuer = publisher.Issuer;
        var record = await ReleaseRecord.OpenAsync(api, release, replicas, issuer.Name, cancellationToken);
        if (record.Issuer != issuer.Name)
            throw new CommandException(ExitCode.Error, $"the certificates of this cluster come from '{record.Issuer}', "
                + $"which cannot be changed to '{issuer.Name}'; restore the value tls.certManager");
        await publisher.PublishAsync(CertificatesOf(record, clients), cancellationToken);
        // Contact the cluster only if scaling is needed, so that any other upgrade can repair a cluster that is down.
        if (Scaling.IsNeeded(record, replicas))
        {
            await using var admin =
                await AdminConnection.OpenAsync(api, release, record, context.Timeout, cancellationToken);
            await new Scaling(api, release, record, issuer, admin.Client, context.Console.Error)
                .RunAsync(replicas, cancellationToken);
            await publisher.PublishAsync(CertificatesOf(record, clients), cancellationToken);
        }
        if (storageSize is not null)
            await new NodeVolumes(api, release, context.Console.Error)
                .ResizeAsync(record.Ordinals, storageSize, cancellationToken);
    }

    /// <summary>
    /// Runs after Helm has applied the templates, and returns when all nodes are running with the new templates.
    /// </summary>
    public async Task RollAsync(CancellationToken cancellationToken)
    {
        var record = await ReleaseRecord.ReadAsync(api, release, cancellationToken);
        await using var admin =
            await AdminConnection.OpenAsync(api, release, record, context.Timeout, cancellationToken);
        await new RollingRestart(api, release, record.Ordinals, token => ProblemAsync(admin.Client, token),
            context.Console.Error).RunAsync(cancellationToken);
        await record.MarkBootstrappedAsync(cancellationToken);
        await UnlessClosedAsync("the chart's missing users", ChartUsers.CreateAsync(admin.Client, cancellationToken));
        if (TrustsServiceAccounts)
            await UnlessClosedAsync("this site's issuer", admin.Client.Users.Issuers.TrustAsync(
                new KvIssuer { Name = "kubernetes", Audience = release.Audience, IsKubernetes = true },
                cancellationToken));
        context.Console.Error.WriteLine($"kvctl: all {record.Ordinals.Count} nodes are current and ready");
    }

    public async Task RenewAsync(IReadOnlyList<string> clients, CertificatePublisher publisher,
        CancellationToken cancellationToken) => await publisher.PublishAsync(
        CertificatesOf(await ReleaseRecord.ReadAsync(api, release, cancellationToken), clients), cancellationToken);

    /// <summary>A standby or a closed primary refuses most changes to users, which must not fail its upgrade.</summary>
    private async Task UnlessClosedAsync(string subject, Task change)
    {
        try
        {
            await change;
        }
        catch (KvException e) when (e.Reason == KvErrorReason.Standby)
        {
            context.Console.Error.WriteLine($"kvctl: warning: a later helm upgrade must add {subject}: {e.Message}");
        }
    }

    private List<PodCertificate> CertificatesOf(ReleaseRecord record, IReadOnlyList<string> clients) =>
    [
        .. record.Ordinals.Select(ordinal => release.NodeCertificate(ordinal, record.IdOf(ordinal))),
        .. ChartUsers.Names.Union(clients).Select(release.ClientCertificate),
    ];

    /// <summary>
    /// Returns the reason why a group cannot tolerate a node restart, or null if it can. Checking that all nodes are
    /// ready is not enough, because a group may still have only two voters while it waits for a third to be assigned.
    /// </summary>
    public static string? ProblemOf(KvGroup group, IReadOnlySet<(ulong Group, ulong Id)> healthy)
    {
        List<KvReplica> voters = [.. group.Replicas.Where(replica => replica.Kind == KvReplicaKind.Voter)];
        if (voters.Find(voter => !healthy.Contains((group.Id, voter.Id))) is { } behind)
            return $"the replica of group {group.Id} on node {behind.Node} has not caught up";
        var needed = Math.Min(VotersToSpareOne, group.DesiredVoters ?? VotersToSpareOne);
        return voters.Count < needed ? $"group {group.Id} has only {voters.Count} of {needed} voting replicas" : null;
    }

    private static async Task<string?> ProblemAsync(KvClient client, CancellationToken cancellationToken)
    {
        try
        {
            var map = await client.Cluster.MapAsync(cancellationToken);
            var healthy = await HealthyReplicas.FindAsync(await NodeStates.AskAsync(client, map, cancellationToken),
                node => NodeStates.AskAsync(client, node, cancellationToken), cancellationToken);
            return map.Groups.Select(group => ProblemOf(group, healthy)).FirstOrDefault(problem => problem != null);
        }
        catch (KvException e) when (e is KvUnavailableException or KvTimeoutException)
        {
            return e.Message;
        }
    }
}
