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

    public async Task StrikeAsync(NemesisContext context)
    {
        if (!context.Cluster.TakesTls)
        {
            foreach (var tls in (NodeTls[])[NodeTls.Optional, NodeTls.Required])
                foreach (var node in context.Some(context.Nodes))
                    await RestartAsync(context, node, tls);
        }

        await RenewAsync(context, context.Cluster.Certificates!);
    }

    private async Task RestartAsync(NemesisContext context, int n, NodeTls tls)
    {
        var node = context.Cluster.Nodes[n];
        using (await context.ClaimAsync(n))
        {
            var fault = context.Log.Begin(Name, $"restart node {node.Id} with Tls {tls}");
            node.Kill();
            context.Cluster.SetTls(n, tls);
            node.Start();
            await UntilShownAsync(context, node);
            context.Log.End(fault);
        }

        await context.HoldAsync(0.5, 1.5);
    }

    private async Task RenewAsync(NemesisContext context, ClusterCertificates certificates)
    {
        var fault = context.Log.Begin(Name, "renew all certificates");
        await certificates.RenewClientsAsync();
        foreach (var node in context.Cluster.Nodes)
        {
            // Lock the node against other nemeses, so that they cannot restart it after its new key is written but
            // before its new certificate is written.
            using var claim = await context.ClaimAsync(node.Id - 1);
            await UntilShownAsync(context, node);
            await certificates.RenewAsync(node.Id);
        }

        context.Log.End(fault);
        foreach (var node in context.Cluster.Nodes) await UntilShownAsync(context, node);
    }

    private static async Task UntilShownAsync(NemesisContext context, NodeProcess node)
    {
        var began = TimeProvider.System.GetTimestamp();
        while (!await context.Cluster.Certificates!.PresentsNewestAsync(node))
        {
            if (TimeProvider.System.GetElapsedTime(began) > ShowTimeMax)
                throw new TimeoutException(
                    $"node {node.Id} does not present its newest certificate: {node.LastLine()}");
            await Task.Delay(Pause);
        }
    }
}
