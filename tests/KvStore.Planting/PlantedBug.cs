namespace KvStore.Planting;

/// <summary>
/// Describes a bug that is planted on purpose, modelled on a kind of bug that has occurred in other systems.
/// </summary>
/// <param name="Name">The name on the simulator's command line.</param>
/// <param name="Row">The number of the bug's category.</param>
/// <param name="Workload">The workload that exposes the bug, or null if the default workloads do.</param>
public sealed record PlantedBug(string Name, int Row, string? Workload, string What);
