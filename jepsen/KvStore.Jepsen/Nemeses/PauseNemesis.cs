namespace KvStore.Jepsen.Nemeses;

/// <summary>
/// Pauses nodes, usually a leader, with SIGSTOP and SIGCONT. A resumed process is unaware that time has passed.
/// </summary>
internal sealed class PauseNemesis : INemesis
{
    public string Name => "pause";

    public string Summary => "pause one node (preferably a leader), a quorum or all nodes for 0.1 to 4 s";

    public async Task StrikeAsync(Battlefield field)
    {
        var victims = field.Random.Next(10) switch
        {
            < 6 => [await field.Leaders.MostLeadingAsync(field.Random).ConfigureAwait(false)],
            < 8 => field.Some(1),
            < 9 => field.Some(field.Majority),
            _ => field.Some(field.Nodes),
        };
        using var claim = await field.ClaimAsync(victims).ConfigureAwait(false);
        if (field.IsOver) return;
        var fault = field.Log.Begin(Name, $"pause {Battlefield.Names(victims)}");
        foreach (var victim in victims) field.Cluster.Nodes[victim].Pause();
        // Half of the pauses last about as long as the leader lease, which is the most critical duration.
        if (field.Random.Next(2) == 0) await field.HoldAsync(0.1, 1.2).ConfigureAwait(false);
        else await field.HoldAsync(1.2, 4).ConfigureAwait(false);
        foreach (var victim in victims) field.Cluster.Nodes[victim].Resume();
        field.Log.End(fault);
    }
}
