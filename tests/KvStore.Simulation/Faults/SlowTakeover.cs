namespace KvStore.Simulation.Faults;

/// <summary>
/// A leader is killed while the other nodes apply nothing. Its successor then leads for a while with committed entries
/// that its applied state does not show yet.
/// </summary>
internal sealed class SlowTakeover : IFault
{
    /// <summary>Long enough for an election and for the first requests to the new leader.</summary>
    private static readonly TimeSpan StallTime = TimeSpan.FromSeconds(1.5);
    private static readonly TimeSpan KillAfterMax = TimeSpan.FromMilliseconds(3);

    public string Name => "slow-takeover";
    public int Weight => 6;

    public Action? Begin(FaultScene scene)
    {
        if (!scene.MayTakeDown() || scene.Leader() is not { } leader) return null;
        var stalled = scene.Cluster.Up.Where(node => node != leader).Select(node => node.Workers)
            .Where(workers => workers.Stalled is null).ToList();
        foreach (var workers in stalled) workers.Stalled = "apply";
        scene.Cluster.Clock.After(StallTime, () => stalled.ForEach(workers => workers.Stalled = null));
        var isOver = false;
        scene.Cluster.Clock.After(scene.Random.Between(TimeSpan.Zero, KillAfterMax), () =>
        {
            if (!isOver && leader.IsUp) leader.Kill();
        });
        return () =>
        {
            isOver = true;
            scene.Run.Machines.Start(leader);
        };
    }
}
