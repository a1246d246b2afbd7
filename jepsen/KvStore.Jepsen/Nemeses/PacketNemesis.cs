using KvStore.Jepsen.Processes;

namespace KvStore.Jepsen.Nemeses;

/// <summary>
/// Injects network outages in the kernel: packets between nodes are dropped for a while, or a machine disappears
/// without closing its connections. Outages last long enough for TCP to back off: after 15 s without a response, the
/// next retransmission takes another 10 s. Clients can reach every running node.
/// </summary>
internal sealed class PacketNemesis : INemesis
{
    public string Name => "packets";

    public string Summary =>
        "drop packets between nodes, or power off a node's machine (needs root)";

    public Wiring Wiring => Wiring.Packets;

    public async Task StrikeAsync(Battlefield field)
    {
        var leader = await field.Leaders.MostLeadingAsync(field.Random).ConfigureAwait(false);
        if (field.IsOver) return;
        switch (field.Random.Next(6))
        {
            case <= 1: await DropAsync(field, "isolate all nodes", (_, _) => true, 14, 17).ConfigureAwait(false); break;
            case 2:
                await DropAsync(field, $"leader, node {leader + 1}, apart",
                    (from, to) => from == leader || to == leader, 2, 17).ConfigureAwait(false); break;
            case 3:
                await DropAsync(field,
                    $"drop packets from the leader, node {leader + 1}", (from, _) => from == leader, 2, 17)
                    .ConfigureAwait(false); break;
            case 4: await CutPowerAsync(field, leader).ConfigureAwait(false); break;
            default: await CutPowerAsync(field, field.Some(1)[0]).ConfigureAwait(false); break;
        }
    }

    private async Task DropAsync(Battlefield field, string what, Func<int, int, bool> isCut, double secondsMin,
        double secondsMax)
    {
        var fault = field.Log.Begin(Name, what);
        await field.Packets.CutAsync(isCut).ConfigureAwait(false);
        await field.HoldAsync(secondsMin, secondsMax).ConfigureAwait(false);
        await field.Packets.HealAsync().ConfigureAwait(false);
        field.Log.End(fault);
    }

    private async Task CutPowerAsync(Battlefield field, int victim)
    {
        using var claim = await field.ClaimAsync(victim).ConfigureAwait(false);
        if (field.IsOver) return;
        var fault = field.Log.Begin(Name, $"power off the machine of node {victim + 1}");
        await field.Packets.UnplugAsync(victim).ConfigureAwait(false);
        field.Cluster.Nodes[victim].Kill();
        await field.Packets.TakeAwayAsync(victim).ConfigureAwait(false);
        await field.HoldAsync(1, 8).ConfigureAwait(false);
        await field.Packets.PlugInAsync(victim).ConfigureAwait(false);
        field.Cluster.Nodes[victim].Start();
        field.Log.End(fault);
    }
}
