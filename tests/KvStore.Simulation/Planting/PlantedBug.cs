namespace KvStore.Simulation.Planting;

/// <summary>
/// A bug known from another system, which is injected into this code to verify that the checks find it.
/// </summary>
/// <param name="Number">Its position in <see cref="Plants.All"/>.</param>
/// <param name="Name">Its name on the command line.</param>
/// <param name="Tier">The search that must find it: "common", "rare", or "processes" for the fault runner.</param>
/// <param name="Options">The arguments of <c>tools/simulate</c> that find it, without a seed.</param>
public sealed record PlantedBug(int Number, string Name, string Tier, string Options, string What);
