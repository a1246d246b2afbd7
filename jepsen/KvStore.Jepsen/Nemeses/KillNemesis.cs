namespace KvStore.Jepsen.Nemeses;

/// <summary>Kills a leader, a random node, a quorum or all nodes with SIGKILL, and then restarts them.</summary>
internal sealed class KillNemesis : INemesis
{
    public string Name => "kill";

    public string Summary => "kill one node (preferably a leader), a quorum or all nodes, and restart them";

    public async Task StrikeAsync(Battlefield field)
    {
        var victims = field.Random.Next(10) switch
        {
            < 4 => [await field.Leaders.MostLeadingAsync(field.Random).ConfigureAwait(false)],
            < 6 => field.Some(1),
            < 8 => field.Some(field.Majority),
            _ => field.Some(field.Nodes),
        };
        using var claim = await field.ClaimAsync(victims).ConfigureAwait(false);
        if (field.IsOver) return;
        var leaderless =
            (await field.Leaders.AskAsync().ConfigureAwait(false)).Where(l => victims.Contains(l.Value))
                .Select(l => l.Key).ToList();
        // Failover time is measured only if a majority survives, so that a new leader can be elected immediately.
        var fault =
            field.Log.Begin(Name,
                $"kill {Battlefield.Names(victims)}{(leaderless.Count > 0 ? $" (leading {string.Join(", ", leaderless)})" : "")}", field.Nodes - victims.Length >= field.Majority ? leaderless : []);
        foreach (var victim in victims) field.Cluster.Nodes[victim].Kill();
        await field.HoldAsync(0.1, 3).ConfigureAwait(false);
        foreach (var victim in victims) field.Cluster.Nodes[victim].Start();
        field.Log.End(fault);
    }
}
