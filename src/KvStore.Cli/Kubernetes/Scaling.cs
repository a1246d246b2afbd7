using KvStore.Cli.Membership;
using KvStore.Client;

namespace KvStore.Cli.Kubernetes;

/// <summary>
/// Changes the membership of a release's cluster before Helm changes its pods. Every step is repeatable, so a later run
/// finishes or reverts an interrupted one, according to the number of nodes that it is given.
/// </summary>
internal sealed class Scaling(KubernetesApi api, HelmRelease release, ReleaseRecord record, ICertificateIssuer issuer,
    KvClient client, TextWriter log)
{
    public static bool IsNeeded(ReleaseRecord record, int replicas) =>
        record.RetiringOrdinals.Count > 0 || !record.Ordinals.SequenceEqual(Enumerable.Range(1, replicas));

    public async Task RunAsync(int replicas, CancellationToken cancellationToken)
    {
        var map = await MapAsync(replicas, cancellationToken);
        foreach (var ordinal in record.RetiringOrdinals.Where(ordinal => ordinal <= replicas))
            await KeepAsync(ordinal, cancellationToken);
        foreach (var ordinal in Enumerable.Range(1, replicas).Except(record.Ordinals))
        {
            var (clients, peers) = release.AddressesOf(ordinal);
            var id = await client.Cluster.AddNodeAsync(clients, peers, cancellationToken);
            await record.AddAsync(ordinal, id, cancellationToken);
            Log($"{release.Node(ordinal)} will join as node {id}");
        }

        List<int> surplus = [.. record.Ordinals.Where(ordinal => ordinal > replicas).OrderDescending()];
        if (surplus.Count == 0) return;
        await record.MarkRetiringAsync(surplus, cancellationToken);
        await BeginDrainsAsync(surplus, map, cancellationToken);
        foreach (var ordinal in surplus) await RemoveAsync(ordinal, cancellationToken);
    }

    private async Task<KvClusterMap> MapAsync(int replicas, CancellationToken cancellationToken)
    {
        try
        {
            return await client.Cluster.MapAsync(cancellationToken);
        }
        catch (KvUnavailableException e)
        {
            throw new CommandException(ExitCode.Unavailable, $"only a running cluster can be scaled to {replicas} "
                + $"nodes, so start it with replicas={record.Ordinals.Count} first: {e.Message}");
        }
    }

    /// <summary>Starts all drains together, so that no replica is copied to a node that is about to leave.</summary>
    private async Task BeginDrainsAsync(List<int> ordinals, KvClusterMap map, CancellationToken cancellationToken)
    {
        foreach (var ordinal in ordinals)
        {
            var id = record.IdOf(ordinal);
            if (map.Nodes.Any(node => node.Id == id && node.State == KvNodeState.Leaving)) continue;
            try
            {
                await client.Cluster.DrainNodeAsync(id, cancellationToken);
            }
            catch (KvNotFoundException)
            {
                Log($"node {id} has already left the cluster");
            }
            catch (KvPreconditionFailedException e)
            {
                foreach (var kept in ordinals) await KeepAsync(kept, cancellationToken);
                throw new CommandException(ExitCode.Error,
                    $"{release.Node(ordinal)} cannot be drained, so the scale-down was cancelled: {e.Message}");
            }
        }
    }

    private async Task RemoveAsync(int ordinal, CancellationToken cancellationToken)
    {
        var id = record.IdOf(ordinal);
        var wait = new NodeRemovalWait(client, id, log) { ResumeCommand = "helm upgrade" };
        await wait.DrainedAsync(cancellationToken);
        // The leader rejects this call while the node has data, so acting on an outdated map is safe.
        await client.Cluster.RemoveNodeAsync(id, cancellationToken);
        await wait.GoneAsync(cancellationToken);
        await DeleteAsync(ordinal, cancellationToken);
    }

    /// <summary>Cancels the removal of a node. If the node has already left, its ordinal becomes free.</summary>
    private async Task KeepAsync(int ordinal, CancellationToken cancellationToken)
    {
        try
        {
            await client.Cluster.UndrainNodeAsync(record.IdOf(ordinal), cancellationToken);
            await record.KeepAsync(ordinal, cancellationToken);
        }
        catch (KvNotFoundException)
        {
            await DeleteAsync(ordinal, cancellationToken);
        }
    }

    /// <summary>
    /// Deletes a removed node's StatefulSet, pod, volume claim and certificate. The next node with this ordinal gets a
    /// different node id, so it can reuse neither the volume nor the certificate.
    /// </summary>
    private async Task DeleteAsync(int ordinal, CancellationToken cancellationToken)
    {
        await api.DeleteAsync($"{release.StatefulSets}/{release.Node(ordinal)}", cancellationToken);
        // Delete the pod explicitly, so that it no longer counts as healthy when Helm lowers the disruption budget.
        await api.DeleteAsync($"{release.Pods}/{release.Pod(ordinal)}", cancellationToken);
        await api.DeleteAsync($"{release.VolumeClaims}/{release.VolumeClaim(ordinal)}", cancellationToken);
        await issuer.DeleteAsync(release.NodeCertificate(ordinal, record.IdOf(ordinal)), cancellationToken);
        await record.RemoveAsync(ordinal, cancellationToken);
        Log($"deleted {release.Node(ordinal)} with its volume claim and its certificate");
    }

    private void Log(string line) => log.WriteLine($"kvctl: {line}");
}
