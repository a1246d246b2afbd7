namespace KvStore.Jepsen.Nemeses;

/// <summary>Restarts a node on an older snapshot of its data directory, and waits until it is rebuilt.</summary>
internal sealed class RollbackNemesis : INemesis
{
    public string Name => "rollback";

    public string Summary => "restart a node on an older copy of its data directory";

    public async Task StrikeAsync(Battlefield field)
    {
        var victim = field.Some(1)[0];
        using var claim = await field.ClaimAsync(victim).ConfigureAwait(false);
        if (!await DirectoryCopies.AwaitReadyAsync(field, victim).ConfigureAwait(false)) return;
        var node = field.Cluster.Nodes[victim];
        var snapshot = Path.Combine(Path.GetDirectoryName(node.ConfigurationFile)!, "snapshot");
        var fault = field.Log.Begin(Name, $"node {victim + 1} is rolled back to a snapshot");
        await DirectoryCopies.SnapshotAsync(field, victim, snapshot).ConfigureAwait(false);
        await field.HoldAsync(0.5, 3).ConfigureAwait(false);
        node.Kill();
        DirectoryCopies.Replace(snapshot, field.Cluster.Disks[victim].DataDirectory);
        node.Start();
        await DirectoryCopies.AwaitReadyAsync(field, victim).ConfigureAwait(false);
        field.Log.End(fault);
    }
}
