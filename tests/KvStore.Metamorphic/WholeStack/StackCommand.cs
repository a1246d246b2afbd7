using System.CommandLine;
using KvStore.Metamorphic.Stack;
using KvStore.Simulation.Planting;
using KvStore.Tools;

namespace KvStore.Metamorphic.WholeStack;

/// <summary>The command line of <c>tools/simulate stack</c>.</summary>
internal static class StackCommand
{
    private const int Passed = 0, Failed = 1, UsageError = 64;

    private static readonly ToolCommand Line = new("stack",
        "Runs the .NET SDK, the request pipeline, kvctl, backups and a standby on simulated clusters under faults.");
    private static readonly Option<ulong>
        RunsOption = Line.Number<ulong>("--runs", 10, 1, uint.MaxValue, "The number of seeds"),
        FromOption = Line.Number<ulong>("--from", 1, 0, uint.MaxValue, "The first seed");
    private static readonly Option<ulong?>
        SeedOption = Line.OptionalNumber<ulong>("--seed", 0, uint.MaxValue, "Runs only this seed");
    private static readonly Option<string?>
        PlantOption = Line.Text("--plant", "Enables a planted bug"),
        PlantsOption = Line.Text("--plants", "Requires that one of the seeds finds this planted bug, or each of all");
    private static readonly Option<bool> TraceOption = Line.Flag("--trace", "Prints every call, fault and log message");

    public static async Task<int> RunAsync(string[] words, TextWriter output, TextWriter errors)
    {
        try
        {
            var parsed = Line.ParseOrThrow([.. words.Where(word => word != "--help")]);
            if (words.Contains("--help"))
            {
                Line.WriteHelp(output);
                return Passed;
            }
            var only = parsed.GetValue(SeedOption);
            var (first, runs) = (only ?? parsed.GetValue(FromOption), only is null ? parsed.GetValue(RunsOption) : 1);
            return parsed.GetValue(PlantsOption) is { } names ? await FindPlantsAsync(names, first, runs, output)
                : await RunSeedsAsync(parsed, first, runs, output);
        }
        catch (UsageException e)
        {
            errors.WriteLine(e.Message);
            return UsageError;
        }
    }

    private static async Task<int> FindPlantsAsync(string name, ulong first, ulong runs, TextWriter output)
    {
        List<PlantedBug> missing =
            [.. name == "all" ? Plants.All.Where(bug => bug.IsInStack) : PlantCommand.Parse(name)];
        if (missing.Count == 0) throw new UsageException("--plants: this build has no planted bugs");
        for (var seed = first; seed < first + runs && missing.Count > 0; seed++)
        {
            // Most seeds find nothing, so all bugs are tried together first. A seed counts only if it passes without.
            if (await RunAsync(seed, missing) is null || await RunAsync(seed, []) is not null) continue;
            foreach (var bug in missing.ToList())
                if (await RunAsync(seed, [bug]) is { } violation && missing.Remove(bug))
                    output.WriteLine($"{bug.Name}: found at seed {seed}, {violation.Split('\n')[0]}");
        }
        foreach (var bug in missing) output.WriteLine($"{bug.Name}: NOT FOUND in {runs} seeds");
        return missing.Count == 0 ? Passed : Failed;

        static Task<string?> RunAsync(ulong seed, List<PlantedBug> bugs)
        {
            Plants.Set(bugs);
            return new StackRun(seed, trace: null).RunAsync();
        }
    }

    private static async Task<int> RunSeedsAsync(ParseResult parsed, ulong first, ulong runs, TextWriter output)
    {
        var plant = parsed.GetValue(PlantOption);
        if (plant is not null) Plants.Set(PlantCommand.Parse(plant));
        var (passed, simulated) = (0UL, TimeSpan.Zero);
        for (var seed = first; seed < first + runs; seed++)
        {
            var run = new StackRun(seed, parsed.GetValue(TraceOption) ? output : null);
            var violation = await run.RunAsync();
            simulated += run.Simulated;
            output.WriteLine($"seed {seed}: {run}");
            if (violation is null) passed++;
            else
                output.WriteLine($"  FAILED: {violation}\n  repeat with: tools/simulate stack --seed {seed} --trace"
                    + (plant is null ? "" : $" --plant {plant}"));
        }
        foreach (var (name, times) in SimulatedAmbient.Reached) output.WriteLine($"reached {times} times: {name}");
        var cpu = Environment.CpuUsage.TotalTime;
        output.WriteLine($"{passed} of {runs} seeds passed in {cpu.TotalSeconds:F1} s of CPU time, at "
            + $"{simulated / cpu:F0} simulated seconds per CPU second");
        return passed == runs ? Passed : Failed;
    }
}
