namespace KvStore.Simulation.Planting;

/// <summary>A bug that another system had, put into this code to see whether it is found.</summary>
/// <param name="Number">Its place among <see cref="Plants.All"/>.</param>
/// <param name="Name">As on the command line.</param>
/// <param name="Row">Its kind; bugs of one kind have one number.</param>
/// <param name="Workload">
/// The workload whose simulation shows it, when not the ones that always run; a search looks there alone.
/// </param>
public sealed record PlantedBug(int Number, string Name, int Row, string? Workload, string What)
{
    /// <summary>Whether the metamorphic test finds this bug. The simulator then does not look for it.</summary>
    public bool IsMetamorphic => Workload == "metamorphic";
}
