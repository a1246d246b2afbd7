using System.CommandLine;
using KvStore.Metamorphic.Failover;
using KvStore.Simulation.Planting;
using KvStore.Tools;

namespace KvStore.Metamorphic;

/// <summary>The command line of <c>tools/simulate metamorphic</c>.</summary>
internal static class MetamorphicCommand
{
    private const int PlantSeedsMax = 200;

    /// <summary>
    /// For each planted bug, a seed that is known to detect it. The search tries that seed first, and falls back to
    /// seeds 1 to <see cref="PlantSeedsMax"/> if it no longer detects the bug.
    /// </summary>
    private static readonly Dictionary<string, ulong> KnownSeeds = new()
    {
        ["expiry-leaves-index-entries"] = 1, ["compaction-not-exported"] = 2, ["snapshot-holds-not-split"] = 6,
        ["retention-holds-not-restored"] = 11,
    };

    private const string Usage = """
        Runs one seeded sequence of client commands twice, undisturbed and with splits, moves, merges, restarts and a
        backup with restore, and compares the results.
        """;

    private static readonly SeedsCommand Command = new("metamorphic", Usage);
    private static readonly ToolCommand Line = Command.Line;
    private static readonly Option<string?>
        PlantOption = Line.Text("--plant", "Enables a planted bug"),
        PlantsOption = Line.Choice<string?>("--plants", null, ["all"],
            "With the value all, requires that each planted bug that names this test is found");
    private static readonly Option<bool>
        TraceOption = Line.Flag("--trace", "Prints every step and disturbance"),
        UpdatesOption = Line.Flag("--updates", "Adds atomic updates, and an upgrade from cluster version 4"),
        IndexesOption = Line.Flag("--indexes", "Adds secondary indexes to every seed instead of every fourth");

    public static Task<int> RunAsync(string[] words) => Command.RunAsync(words, parsed =>
    {
        if (Plants.All.Count == 0 && (parsed.GetValue(PlantOption) ?? parsed.GetValue(PlantsOption)) is not null)
            throw new UsageException("--plant: this build has no planted bugs; tools/simulate builds one that has");
        if (parsed.GetValue(PlantsOption) is not null) return FindPlantsAsync(Console.Out);
        if (parsed.GetValue(PlantOption) is { } name) Plants.Set(PlantCommand.Parse(name));
        return RunSeedsAsync(parsed, Console.Out);
    });

    private static Task<bool> RunSeedsAsync(ParseResult parsed, TextWriter output)
    {
        var plant = parsed.GetValue(PlantOption) is { } name ? $" --plant {name}" : "";
        var (scenario, option) = parsed.GetValue(UpdatesOption) ? (Scenario.Updates, " --updates")
            : parsed.GetValue(IndexesOption) ? (Scenario.Indexes, " --indexes") : (default(Scenario?), "");
        var trace = parsed.GetValue(TraceOption) ? output : null;
        var coverage = new Coverage();
        return SeedsCommand.RunSeedsAsync(Command.SeedsOf(parsed),
            seed => $"metamorphic --seed {seed} --trace{option}{plant}",
            seed => Comparison.RunAsync(seed, scenario, coverage, trace), _ => coverage.WriteTo(output));
    }

    private static async Task<bool> FindPlantsAsync(TextWriter output)
    {
        var (bugs, found) = (Plants.All.Where(bug => bug.IsMetamorphic).ToList(), 0);
        foreach (var bug in bugs)
        {
            var finding = await FindAsync(bug);
            if (finding is not null) found++;
            output.WriteLine($"{bug.Name}: {finding ?? $"NOT FOUND in {PlantSeedsMax} seeds"}");
        }
        output.WriteLine($"{found} of {bugs.Count} planted bugs found");
        return found > 0 && found == bugs.Count;
    }

    private static async Task<string?> FindAsync(PlantedBug bug)
    {
        var known = KnownSeeds.GetValueOrDefault(bug.Name, 1UL);
        foreach (var seed in Enumerable.Range(1, PlantSeedsMax).Select(each => (ulong)each).Prepend(known).Distinct())
        {
            Plants.Set(bug);
            var failure = await FindFailureAsync(bug, seed);
            Plants.Set();
            if (failure is null) continue;
            // A seed that also fails without the planted bug does not prove that the bug is detected.
            if ((seed == known && !PlantPins.ConfirmsKnownSeeds) || await FindFailureAsync(bug, seed) is null)
                return $"found at seed {seed}, {failure}";
        }
        return null;
    }

    /// <summary>Runs the scenario that suits the bug's name, and returns its failure or null.</summary>
    private static async Task<string?> FindFailureAsync(PlantedBug bug, ulong seed)
    {
        var scenario = bug.Name.Contains("index", StringComparison.Ordinal) ? Scenario.Indexes : Scenario.Standard;
        if (!bug.Name.Contains("forward", StringComparison.Ordinal))
            return await Comparison.RunAsync(seed, scenario, new Coverage(), trace: null);
        try
        {
            await FailoverRun.RunAsync(seed);
            return null;
        }
        catch (ViolationException e)
        {
            return e.Message;
        }
    }
}
