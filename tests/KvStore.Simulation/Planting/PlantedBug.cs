namespace KvStore.Simulation.Planting;

/// <summary>
/// A bug known from another system, which is injected into this code to verify that the checks find it.
/// </summary>
/// <param name="Number">Its position in <see cref="Plants.All"/>.</param>
/// <param name="Name">Its name on the command line.</param>
/// <param name="Row">The number of the bug's category, as shown in the first column of the report.</param>
/// <param name="Workload">The only workload to search, if the default search does not reveal the bug.</param>
public sealed record PlantedBug(int Number, string Name, int Row, string? Workload, string What)
{
    /// <summary>Whether the metamorphic test finds this bug. The simulator then does not look for it.</summary>
    public bool IsMetamorphic => Workload == "metamorphic";

    /// <summary>Whether the stack simulation finds this bug. The simulator then does not look for it.</summary>
    public bool IsInStack => Workload == "stack";

    /// <summary>Whether only a fault run on real processes can reveal the bug (jepsen/suite.txt).</summary>
    public bool NeedsProcesses => Workload == "processes";
}
