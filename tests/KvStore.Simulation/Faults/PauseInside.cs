namespace KvStore.Simulation.Faults;

/// <summary>
/// Pauses the process within a worker iteration, before one of its next clock readings, disk operations or sends. The
/// pause can fall between the two checks of a lease read.
/// </summary>
internal sealed class PauseInside : IFault
{
    public string Name => "pause-inside";
    public int Weight => 10;

    public Action? Begin(FaultScene scene)
    {
        if (!scene.MayTakeDown() || scene.RunningNode() is not { } node) return null;
        node.PauseInside(1 + scene.Random.Next(60), scene.Time);
        return FaultScene.Over;
    }
}
