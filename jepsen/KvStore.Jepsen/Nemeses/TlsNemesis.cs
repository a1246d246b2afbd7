using KvStore.Jepsen.Processes;

namespace KvStore.Jepsen.Nemeses;

/// <summary>
/// The nemesis that <c>--secure</c> adds to a run. Its first fault migrates the cluster from plaintext to required TLS,
/// and every fault renews all certificates. The end of the run does not interrupt these steps: the load continues until
/// they finish.
/// </summary>
internal sealed class TlsNemesis : INemesis
{
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan ShowTimeMax = TimeSpan.FromMinutes(2);

    public string Name => "tls";

    public string Summary => "change Tls from off to optional to required, node by node, then renew the certificates";

    public async Task StrikeAsync(Battlefield field)
    {
        if (!field.Cluster.TakesTls)
        {
            foreach (var tls in (NodeTls[])[NodeTls.Optional, NodeTls.Required])
                foreach (var node in field.Some(field.Nodes))
                    await RestartAsync(field, node, tls).ConfigureAwait(false);
        }

        await RenewAsync(field, field.Cluster.Certificates!).ConfigureAwait(false);
    }

    private async Task RestartAsync(Battlefield field, int n, NodeTls tls)
    {
        var node = field.Cluster.Nodes[n];
        using (await field.ClaimAsync(n).ConfigureAwait(false))
        {
            var fault = field.Log.Begin(Name, $"restart node {node.Id} with Tls {tls}");
            node.Kill();
            field.Cluster.SetTls(n, tls);
            node.Start();
            await UntilShownAsync(field, node).ConfigureAwait(false);
            field.Log.End(fault);
        }

        await field.HoldAsync(0.5, 1.5).ConfigureAwait(false);
    }

    private async Task RenewAsync(Battlefield field, ClusterCertificates certificates)
    {
        var fault = field.Log.Begin(Name, "renew all certificates");
        await certificates.RenewClientsAsync().ConfigureAwait(false);
        foreach (var node in field.Cluster.Nodes)
        {
            // The claim prevents the node from restarting after its key is written but before its certificate is.
            using var claim = await field.ClaimAsync(node.Id - 1).ConfigureAwait(false);
            await UntilShownAsync(field, node).ConfigureAwait(false);
            await certificates.RenewAsync(node.Id).ConfigureAwait(false);
        }

        field.Log.End(fault);
        foreach (var node in field.Cluster.Nodes) await UntilShownAsync(field, node).ConfigureAwait(false);
    }

    private static async Task UntilShownAsync(Battlefield field, NodeProcess node)
    {
        var began = TimeProvider.System.GetTimestamp();
        while (!await field.Cluster.Certificates!.IsShownAsync(node).ConfigureAwait(false))
        {
            if (TimeProvider.System.GetElapsedTime(began) > ShowTimeMax)
                throw new TimeoutException(
                    $"node {node.Id} does not present its newest certificate: {node.LastLine()}");
            await Task.Delay(Pause).ConfigureAwait(false);
        }
    }
}
