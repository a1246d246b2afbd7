namespace KvStore.Simulation.Faults;

/// <summary>
/// Suspends a machine together with its clock, as a hypervisor does. A leader lease does not survive this, so the fault
/// occurs only in runs without lease reads.
/// </summary>
internal sealed class SuspendMachine : IFault
{
    public const string FaultName = "suspend";

    public string Name => FaultName;
    public int Weight => 6;

    public Action? Begin(FaultScene scene)
    {
        if (!scene.MayTakeDown() || scene.RunningNode() is not { } node) return null;
        node.Suspend(scene.Time);
        return FaultScene.Over;
    }
}
