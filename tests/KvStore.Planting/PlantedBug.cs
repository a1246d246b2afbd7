namespace KvStore.Planting;

/// <summary>
/// Describes a bug that is planted on purpose, modelled on a kind of bug that has occurred in other systems.
/// </summary>
/// <param name="Name">The name on the simulator's command line.</param>
/// <param name="Row">The number of the bug's category.</param>
public sealed record PlantedBug(string Name, int Row, string What)
{
    /// <summary>The search that must find the bug: "common", "rare", or "processes" for the fault runner.</summary>
    public string? Tier { get; init; }

    /// <summary>The arguments of <c>tools/simulate</c> that find the bug, or the file with its fault run.</summary>
    public string? Options { get; init; }
}
