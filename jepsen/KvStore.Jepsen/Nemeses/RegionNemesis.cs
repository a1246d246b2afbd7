using KvStore.Jepsen.Network;
using KvStore.Jepsen.Processes;

namespace KvStore.Jepsen.Nemeses;

/// <summary>
/// Kills all nodes of a region, or cuts their links to the other regions. Clients still reach an isolated region, so
/// that they would see its stale state.
/// </summary>
internal sealed class RegionNemesis : INemesis
{
    public string Name => "region";

    public string Summary => "kill or isolate a whole region, preferably that of the leaders";

    public Wiring Wiring => Wiring.Proxies;

    public bool NeedsRegions => true;

    public async Task StrikeAsync(Battlefield field)
    {
        var layout = field.Regions;
        var region = layout.RegionOf(field.Random.Next(3) == 0
            ? field.Some(1)[0] : await field.Leaders.MostLeadingAsync(field.Random).ConfigureAwait(false));
        int[] nodes = [.. Enumerable.Range(0, field.Nodes).Where(node => layout.RegionOf(node) == region)];
        var isLoss = field.Random.Next(2) == 0;
        using var claim = await field.ClaimAsync(isLoss ? nodes : []).ConfigureAwait(false);
        if (field.IsOver) return;
        var fault = field.Log.Begin(Name, $"{(isLoss ? "kill" : "isolate")} {region} ({Battlefield.Names(nodes)})");
        await (isLoss ? KillAsync(field, nodes) : IsolateAsync(field, nodes)).ConfigureAwait(false);
        field.Log.End(fault);
    }

    private static async Task KillAsync(Battlefield field, int[] nodes)
    {
        foreach (var node in nodes) field.Cluster.Nodes[node].Kill();
        await field.HoldAsync(1, 4).ConfigureAwait(false);
        foreach (var node in nodes) field.Cluster.Nodes[node].Start();
    }

    private static async Task IsolateAsync(Battlefield field, int[] nodes)
    {
        var links = field.Network.Directions.Where(pair => nodes.Contains(pair.From) != nodes.Contains(pair.To))
            .Select(pair => field.Network.Between(pair.From, pair.To)).ToList();
        foreach (var link in links) link.Condition = LinkCondition.Cut;
        await field.HoldAsync(1, 5).ConfigureAwait(false);
        foreach (var link in links) link.Condition = LinkCondition.Good;
    }
}
