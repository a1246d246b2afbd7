using KvStore.Simulation.Planting;

namespace KvStore.Metamorphic.Planting;

/// <summary>
/// Tries seeds in order until one fails with a planted bug, and confirms that this seed passes without the bug.
/// </summary>
/// <remarks>
/// Bugs with the same options share their runs without a bug. A bug cannot change a run that never evaluates its
/// switch, so a seed that is known not to do so is skipped.
/// </remarks>
/// <param name="run">Runs a seed with one bug or with none.</param>
internal sealed class BugSearch(Func<SeedRunner, ulong, PlantedBug?, Task<PlantedRun>> run, TextWriter output)
{
    private const int ExcerptLength = 160;

    private readonly Dictionary<(string Options, ulong Seed), PlantedRun> _runsWithoutBug = [];

    /// <summary>Whether a seed has failed without a bug, which is a finding of its own.</summary>
    public bool HasFailedWithoutBug => _runsWithoutBug.Values.Any(each => each.Failure is not null);

    /// <summary>Returns whether one of the runner's first seeds finds the bug, and prints the result.</summary>
    public async Task<bool> FindAsync(PlantedBug bug, SeedRunner runner, int seedsMax)
    {
        var (tried, began) = (0, Environment.CpuUsage.TotalTime);
        foreach (var seed in runner.Seeds().Take(seedsMax * runner.LimitFactor))
        {
            tried++;
            if (await TryAsync(bug, runner, seed) is not { } failure) continue;

            output.WriteLine($"{bug.Name}: found by seed {seed} ({Effort()}): {Excerpt(failure)}");
            return true;
        }

        output.WriteLine($"{bug.Name}: NOT FOUND ({Effort()}): {bug.What}");
        output.WriteLine($"  repeat with: tools/simulate {bug.Options} --plant {bug.Name}");
        return false;

        string Effort() => $"{tried} tried, {(Environment.CpuUsage.TotalTime - began).TotalSeconds:F1} CPU s";
    }

    /// <summary>Returns the failure that the bug causes in this seed, or null.</summary>
    private async Task<string?> TryAsync(PlantedBug bug, SeedRunner runner, ulong seed)
    {
        var without = _runsWithoutBug.GetValueOrDefault((bug.Options, seed));
        if (without is not null && (without.Failure is not null || !without.Evaluated.Contains(bug))) return null;

        var with = await run(runner, seed, bug);
        if (!with.Evaluated.Contains(bug))
        {
            RecordWithoutBug(bug.Options, seed, with);
            return null;
        }

        if (with.Failure is null) return null;

        without ??= RecordWithoutBug(bug.Options, seed, await run(runner, seed, null));
        return without.Failure is null ? with.Failure : null;
    }

    private PlantedRun RecordWithoutBug(string options, ulong seed, PlantedRun result)
    {
        if (result.Failure is { } failure)
            output.WriteLine($"FAILED without a bug: tools/simulate {options} --seed {seed}\n  {failure}");
        return _runsWithoutBug[(options, seed)] = result;
    }

    private static string Excerpt(string failure) =>
        string.Concat(failure.TakeWhile(each => !char.IsControl(each)).Take(ExcerptLength));
}
