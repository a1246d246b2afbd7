namespace KvStore.Simulation.Planting;

/// <summary>The check that found a planted bug, and the world and seed in which it did.</summary>
internal sealed record PlantFinding(PlantedBug Bug, string World, int Seed, string Check, string Message,
    TimeSpan Time);
