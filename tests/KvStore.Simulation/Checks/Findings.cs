namespace KvStore.Simulation.Checks;

/// <summary>
/// Records the first violation and halts the simulation. Checks report here instead of throwing, because they may run
/// inside a node's worker iteration, where an exception would count as a failure of the node.
/// </summary>
internal sealed class Findings(Action halt)
{
    public Finding? First { get; private set; }

    public void Report(string check, string message, SimulationVerdict verdict = SimulationVerdict.Wrong)
    {
        if (First is not null) return;
        First = new Finding(verdict, check, message);
        halt();
    }
}

internal sealed record Finding(SimulationVerdict Verdict, string Check, string Message);
