using System.Globalization;

namespace KvStore.Simulation.Planting;

/// <summary>
/// Implements <c>--plants</c>, which prints for each planted bug the check that found it, the seed and the search time.
/// </summary>
internal static class PlantCommand
{
    private static readonly TimeSpan LimitDefault = TimeSpan.FromMinutes(2);

    /// <summary>
    /// The planted bugs that the simulator must find. The rest need the metamorphic test, the stack simulation or
    /// a fault run on real processes.
    /// </summary>
    public static IReadOnlyList<PlantedBug> Simulated =>
        [.. Plants.All.Where(bug => !bug.IsMetamorphic && !bug.IsInStack && !bug.NeedsProcesses)];

    public static SimulationVerdict Search(IReadOnlyList<PlantedBug> bugs, TimeSpan? limit, string? world,
        TextWriter output)
    {
        var missing = 0;
        foreach (var bug in bugs)
        {
            var found = PlantSearch.Search(bug, limit ?? LimitDefault, world);
            if (found is null) missing++;
            output.WriteLine(found is null ? $"| {bug.Row} | `{bug.Name}` | {bug.What} | not found | | |" : Row(found));
            output.Flush();
        }
        output.WriteLine($"{bugs.Count - missing} of {bugs.Count} planted bugs found");
        return missing == 0 ? SimulationVerdict.Passed : SimulationVerdict.Wrong;
    }

    /// <summary>
    /// Formats one row: the bug's kind, name and description, the simulation scenario and seed, the check, and the CPU
    /// time.
    /// </summary>
    public static string Row(PlantFinding found)
    {
        var (bug, world, seed, check, message, time) = found;
        return string.Create(CultureInfo.InvariantCulture,
            $"| {bug.Row} | `{bug.Name}` | {bug.What} | {world} {seed} | {check} | {time.TotalSeconds:F1} s | "
            + $"{Short(message)}");
    }

    /// <exception cref="UsageException">A name is not known.</exception>
    public static IReadOnlyList<PlantedBug> Parse(string names)
    {
        try
        {
            return Plants.Parse(names);
        }
        catch (ArgumentException unknown)
        {
            throw new UsageException(unknown.Message);
        }
    }

    private static string Short(string message)
    {
        var line = message.ReplaceLineEndings(" ");
        return line.Length <= 160 ? line : line[..160];
    }
}
