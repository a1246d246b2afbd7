namespace KvStore.Simulation.Planting;

/// <summary>A simulator with all of its options except the seed.</summary>
/// <param name="RunAsync">Runs one seed, and returns its failure or null.</param>
internal sealed record SeedRunner(Func<ulong, Task<string?>> RunAsync)
{
    /// <summary>The seed with which the simulator's command line starts by default.</summary>
    public ulong FirstSeed { get; init; } = 1;

    /// <summary>Whether the options select a seed. The other seeds are skipped, and do not count as tried.</summary>
    public Func<ulong, bool> Selects { get; init; } = static _ => true;

    /// <summary>Multiplies the number of seeds that a search may try, for a simulator with very short runs.</summary>
    public int LimitFactor { get; init; } = 1;

    /// <summary>The endless sequence of the selected seeds.</summary>
    public IEnumerable<ulong> Seeds()
    {
        for (var seed = FirstSeed; ; seed++)
            if (Selects(seed)) yield return seed;
    }
}
