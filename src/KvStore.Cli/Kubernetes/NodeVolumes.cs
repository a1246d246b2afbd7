using System.Globalization;
using System.Text.Json.Nodes;

namespace KvStore.Cli.Kubernetes;

/// <summary>
/// Grows the volume claims of a Helm release's nodes to the release's current volume size. Claims are never shrunk.
/// </summary>
internal sealed class NodeVolumes(KubernetesApi api, HelmRelease release, TextWriter log)
{
    /// <summary>How long a starting node waits for the API server, which a network policy can block.</summary>
    public TimeSpan MatchTimeout { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>Returns the claims of all nodes, except those that are being deleted.</summary>
    public static async Task<List<JsonNode>> ListAsync(KubernetesApi api, HelmRelease release,
        CancellationToken cancellationToken)
    {
        var claims = await api.GetAsync(
            $"{release.VolumeClaims}?labelSelector={Uri.EscapeDataString(release.NodeSelector)}", cancellationToken);
        return [.. claims["items"]!.AsArray().OfType<JsonNode>()
            .Where(claim => claim["metadata"]!["deletionTimestamp"] is null)];
    }

    /// <summary>Parses a Kubernetes quantity, such as 20Gi. Returns null if the text is not a quantity.</summary>
    public static double? BytesOf(string quantity)
    {
        var (number, unit) = quantity.EndsWith('i') ? (quantity[..^1], 1024.0) : (quantity, 1000.0);
        var power = number is [.., var suffix] ? "KMGTPE".IndexOf(suffix is 'k' ? 'K' : suffix) + 1 : 0;
        if (power > 0) number = number[..^1];
        else if (number.EndsWith('m')) (number, power) = (number[..^1], -1);
        return double.TryParse(number, NumberStyles.Float, CultureInfo.InvariantCulture, out var value)
            ? value * Math.Pow(unit, power) : null;
    }

    /// <summary>
    /// Grows the volume claims. A StatefulSet's claim template is immutable, so a StatefulSet whose template has a
    /// different size is deleted while its pod keeps running. Helm then recreates the StatefulSet, which adopts the
    /// pod.
    /// </summary>
    public async Task ResizeAsync(IEnumerable<int> ordinals, string size, CancellationToken cancellationToken)
    {
        foreach (var claim in await ListAsync(api, release, cancellationToken))
            await GrowAsync(claim, size, cancellationToken);
        List<string> outdated = [];
        foreach (var path in ordinals.Select(ordinal => $"{release.StatefulSets}/{release.Node(ordinal)}"))
            if (await api.FindAsync(path, cancellationToken) is { } set
                && BytesOf(SizeOf(set["spec"]!["volumeClaimTemplates"]![0]!)) != BytesOf(size))
                outdated.Add(path);
        foreach (var path in outdated) await api.DeleteAsync($"{path}?propagationPolicy=Orphan", cancellationToken);
        var wait = new LoggingPollDelay(log);
        foreach (var path in outdated)
            while (await api.FindAsync(path, cancellationToken) is not null)
                await wait.PauseAsync("the StatefulSets with the previous size are being deleted", cancellationToken);
    }

    /// <summary>
    /// Grows a pod's volume claim to the largest size that at least two other nodes' claims have reached, because an
    /// operator may have enlarged those claims beyond the template. A failure is only logged, so that the node still
    /// starts.
    /// </summary>
    public async Task MatchOthersAsync(string pod, CancellationToken cancellationToken)
    {
        try
        {
            await MatchAsync().WaitAsync(MatchTimeout, Ambient.Time, cancellationToken);
        }
        catch (Exception e) when (e is CommandException or TimeoutException)
        {
            log.WriteLine($"kvctl: the volume of {pod} was not compared with those of the other nodes: "
                + (e is TimeoutException ? "the Kubernetes API server does not respond" : e.Message));
        }

        async Task MatchAsync()
        {
            var claims = (await ListAsync(api, release, cancellationToken))
                .ToLookup(claim => (string?)claim["metadata"]!["name"] == $"data-{pod}");
            if (claims[false].Select(SizeOf).OrderByDescending(BytesOf).ElementAtOrDefault(1) is not { } size) return;
            foreach (var own in claims[true]) await GrowAsync(own, size, cancellationToken);
        }
    }

    private static string SizeOf(JsonNode claim) => (string)claim["spec"]!["resources"]!["requests"]!["storage"]!;

    private async Task GrowAsync(JsonNode claim, string size, CancellationToken cancellationToken)
    {
        if (BytesOf(SizeOf(claim)) >= BytesOf(size)) return;
        var name = claim["metadata"]!["name"];
        claim["spec"]!["resources"]!["requests"]!["storage"] = size;
        try
        {
            await api.SaveAsync(release.VolumeClaims, claim, cancellationToken);
            log.WriteLine($"kvctl: the volume claim {name} grows to {size}");
        }
        catch (CommandException e) when (e.Code != ExitCode.Unavailable)
        {
            // If the storage class cannot expand the volume, it must be replaced instead. That requires the new claim
            // template, so this error must not abort the command.
            log.WriteLine($"kvctl: the volume claim {name} keeps its size until it is replaced: {e.Message}");
        }
    }
}
