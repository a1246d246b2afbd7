using System.Security.Cryptography;
using KvStore.Client;
using KvStore.Jepsen.Disks;

namespace KvStore.Jepsen.Nemeses;

/// <summary>
/// Gives nodes a new master key, and cuts their power while they rewrite their files. The first fault switches
/// encryption on for all nodes, and each later one rotates the key of one node.
/// </summary>
internal sealed class EncryptionNemesis : INemesis
{
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(100), StartTimeMax = TimeSpan.FromMinutes(2);

    public string Name => "encryption";

    public string Summary => "switch encryption on and rotate keys, with power cuts during the rewrite (needs root)";

    public DiskKind Disk => DiskKind.Image;

    public async Task StrikeAsync(NemesisContext context)
    {
        var victims = context.Some(context.Cluster.HasMasterKeys ? 1 : context.Nodes);
        using var claim = await context.ClaimAsync(victims);
        var fault = context.Log.Begin(Name, $"new master key and power cut of {NemesisContext.Names(victims)}");
        var key = RandomNumberGenerator.GetBytes(32);
        foreach (var victim in victims)
        {
            context.Cluster.Nodes[victim].Kill();
            context.Cluster.SetMasterKey(victim, key);
            context.Cluster.Nodes[victim].Start();
        }

        // The next rotation offers only this key as the previous one, so the node must have adopted it.
        var id = Convert.ToHexStringLower(SHA256.HashData(key))[..16];
        foreach (var victim in victims) await UntilAdoptedAsync(context, victim, id);
        using var cut = new CancellationTokenSource();
        var rewrites = Task.WhenAll(victims.Select(victim => RewriteAsync(context, victim, cut.Token)));
        await Task.Delay(TimeSpan.FromSeconds(0.1 + 2 * context.Random.NextDouble()));
        await cut.CancelAsync();
        await rewrites;
        await PowerNemesis.CutAsync(context.Cluster, victims);
        foreach (var victim in victims) context.Cluster.Nodes[victim].Start();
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

    /// <summary>The node continues the rewrite when the wait is cancelled.</summary>
    private async Task RewriteAsync(NemesisContext context, int n, CancellationToken cut)
    {
        try
        {
            await context.Client.Cluster.RewriteFilesAsync(context.Cluster.Endpoints[n], cut);
        }
        catch (Exception ended) when (ended is OperationCanceledException or KvUnavailableException)
        {
            context.Log.End(context.Log.Begin(Name, $"the rewrite of node {n + 1} is unfinished"));
        }
    }
}
