namespace KvStore.Simulation;

/// <summary>How a run ended. The numbers are exit codes.</summary>
public enum SimulationVerdict
{
    Passed = 0,
    /// <summary>A check found a violation, or a node stopped without a fault that explains it.</summary>
    Wrong = 1,
    /// <summary>A healed majority did not elect, commit or converge in time.</summary>
    Stuck = 2,
}

/// <summary>What one run found, and what it did.</summary>
public sealed record SimulationOutcome
{
    public required ulong Seed { get; init; }
    public required SimulationVerdict Verdict { get; init; }

    /// <summary>The check that failed; null when none did.</summary>
    public string? Check { get; init; }

    /// <summary>The description of the failure, or null if the run passed.</summary>
    public string? Message { get; init; }

    /// <summary>The command that reproduces the run.</summary>
    public required string Replay { get; init; }

    /// <summary>All simulated time of the run.</summary>
    public required TimeSpan Simulated { get; init; }

    /// <summary>Client operations that were answered.</summary>
    public required long Operations { get; init; }

    /// <summary>The workloads' event counts, by name.</summary>
    public required IReadOnlyDictionary<string, long> Counts { get; init; }

    /// <summary>The total number of committed membership changes in all groups.</summary>
    public required long Changes { get; init; }

    /// <summary>Faults that were injected, not counting single lost, repeated or reordered frames.</summary>
    public required int Faults { get; init; }

    /// <summary>
    /// The number of planned faults, injected or not. The fault numbers in
    /// <see cref="SimulationOptions.WithoutFaults"/> range from 0 to this count minus one.
    /// </summary>
    public required int FaultsPlanned { get; init; }

    /// <summary>The hash of all events. It is the same for every run of a seed with the same options.</summary>
    public required ulong TraceHash { get; init; }

    /// <summary>The value of the trace hash after each simulated second.</summary>
    public required IReadOnlyList<ulong> TraceSeconds { get; init; }

    public override string ToString() =>
        Verdict == SimulationVerdict.Passed
            ? $"seed {Seed}: passed"
            : $"seed {Seed}: {Verdict} at {Simulated.TotalSeconds:F6} s: {Check}: {Message}\n  replay: {Replay}";
}
