namespace KvStore.Simulation.Faults;

/// <summary>
/// Pauses the process between two iterations of its workers, as SIGSTOP does. Its clock keeps running.
/// </summary>
internal sealed class PauseProcess : IFault
{
    public string Name => "pause";
    public int Weight => 6;

    public Action? Begin(FaultScene scene)
    {
        if (!scene.MayTakeDown() || scene.RunningNode() is not { } node) return null;
        node.Freeze(scene.Time);
        return FaultScene.Over;
    }
}
