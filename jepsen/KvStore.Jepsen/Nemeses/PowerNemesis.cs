using KvStore.Jepsen.Disks;

namespace KvStore.Jepsen.Nemeses;

/// <summary>
/// Simulates power loss. A node restarts with only the data that had reached its disk, so unsynced writes and renames
/// are lost.
/// </summary>
internal sealed class PowerNemesis : INemesis
{
    public string Name => "power";

    public string Summary => "cut the power of one node, a quorum or all nodes, losing unsynced writes (needs root)";

    public DiskKind Disk => DiskKind.Image;

    public async Task StrikeAsync(Battlefield field)
    {
        var victims = field.Some(field.Random.Next(10) switch
        {
            < 4 => 1,
            < 6 => field.Majority,
            _ => field.Nodes,
        });
        using var claim = await field.ClaimAsync(victims).ConfigureAwait(false);
        if (field.IsOver) return;
        var fault = field.Log.Begin(Name, $"power cut of {Battlefield.Names(victims)}");
        await CutAsync(field.Cluster, victims).ConfigureAwait(false);
        await field.HoldAsync(0.05, 1).ConfigureAwait(false);
        foreach (var victim in victims) field.Cluster.Nodes[victim].Start();
        field.Log.End(fault);
    }

    /// <summary>
    /// Cuts the power of all given nodes at the same time. Afterwards the nodes are down, and their disks contain only
    /// the data that survived.
    /// </summary>
    public static async Task CutAsync(Processes.ProcessCluster cluster, IReadOnlyList<int> victims)
    {
        await Task.WhenAll(victims.Select(victim => cluster.Nodes[victim].HaltAsync())).ConfigureAwait(false);
        await Task.WhenAll(victims.Select(victim => cluster.Disks[victim].CutPowerAsync())).ConfigureAwait(false);
        foreach (var victim in victims) cluster.Nodes[victim].Kill();
        foreach (var victim in victims) await cluster.Disks[victim].RestoreAfterCutAsync().ConfigureAwait(false);
    }
}
