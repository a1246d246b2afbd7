namespace KvStore.Simulation.Planting;

/// <summary>
/// The check that found a planted bug, with the simulation scenario ("world") and the seed of that run.
/// </summary>
internal sealed record PlantFinding(PlantedBug Bug, string World, int Seed, string Check, string Message,
    TimeSpan Time);
