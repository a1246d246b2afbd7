using KvStore.Simulation.Planting;

namespace KvStore.Metamorphic.Planting;

/// <summary>The result of one seed in the build with planted bugs.</summary>
/// <param name="Failure">Null if the seed has passed.</param>
/// <param name="Evaluated">The bugs whose switches the run has evaluated, whether they were active or not.</param>
internal sealed record PlantedRun(string? Failure, IReadOnlySet<PlantedBug> Evaluated)
{
    public static async Task<PlantedRun> RunAsync(SeedRunner runner, ulong seed, PlantedBug? bug)
    {
        Plants.Set(bug is null ? [] : [bug]);
        string? failure;
        try
        {
            failure = await runner.RunAsync(seed);
        }
        catch (Exception unhandled)
        {
            // This exception would also fail the simulator's own command.
            failure = unhandled.ToString();
        }

        return new PlantedRun(failure, Plants.Evaluated());
    }
}
