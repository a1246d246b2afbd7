using KvStore.Client;
using KvStore.Jepsen.Disks;

namespace KvStore.Jepsen.Nemeses;

/// <summary>
/// Rotates the master key of a node, and cuts its power while it rewrites its files. With this nemesis, all nodes
/// encrypt their files from the start.
/// </summary>
internal sealed class EncryptionNemesis : INemesis
{
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(100), StartTimeMax = TimeSpan.FromMinutes(2);

    public string Name => "encryption";

    public string Summary => "encrypt all nodes, rotate one key, and cut the power during the rewrite (needs root)";

    public DiskKind Disk => DiskKind.Image;

    public async Task StrikeAsync(NemesisContext context)
    {
        var victim = context.Some(1)[0];
        using var claim = await context.ClaimAsync(victim);
        var node = context.Cluster.Nodes[victim];
        var fault = context.Log.Begin(Name, $"new master key and power cut of node {node.Id}");
        node.Kill();
        var id = context.Cluster.ChangeMasterKey(victim);
        node.Start();
        // The next rotation offers only this key as the previous one, so the node must have adopted it.
        await UntilAdoptedAsync(context, victim, id);
        await RewriteAsync(context, victim, TimeSpan.FromSeconds(0.2 + 3 * context.Random.NextDouble()));
        await PowerNemesis.CutAsync(context.Cluster, [victim]);
        node.Start();
        context.Log.End(fault);
    }

    private static async Task UntilAdoptedAsync(NemesisContext context, int n, string id)
    {
        var (began, last) = (TimeProvider.System.GetTimestamp(), "");
        while (TimeProvider.System.GetElapsedTime(began) < StartTimeMax && !context.Cluster.Nodes[n].EndedByItself)
        {
            try
            {
                var status = await context.Client.Cluster.StatusAsync(context.Cluster.Endpoints[n]);
                if ((last = status.Encryption?.KeyId) == id) return;
            }
            catch (KvException starting)
            {
                last = starting.Message;
            }

            await Task.Delay(Pause);
        }

        throw new TimeoutException(
            $"node {n + 1} does not report the key {id}, but '{last}': {context.Cluster.Nodes[n].LastLine()}");
    }

    /// <summary>The node continues the rewrite when the wait ends.</summary>
    private async Task RewriteAsync(NemesisContext context, int n, TimeSpan wait)
    {
        using var limit = new CancellationTokenSource(wait);
        try
        {
            await context.Client.Cluster.RewriteFilesAsync(context.Cluster.Endpoints[n], limit.Token);
        }
        catch (Exception ended) when (ended is OperationCanceledException or KvException)
        {
            context.Log.End(context.Log.Begin(Name, $"the rewrite of node {n + 1} is unfinished: {ended.Message}"));
        }
    }
}
