using System.CommandLine;
using KvStore.Metamorphic.Contention;
using KvStore.Metamorphic.Failover;
using KvStore.Metamorphic.Jobs;
using KvStore.Metamorphic.Stack;
using KvStore.Simulation.CommandLine;
using KvStore.Simulation.Planting;
using KvStore.Tools;

namespace KvStore.Metamorphic;

/// <summary>The command line of <c>tools/simulate metamorphic</c>.</summary>
internal static class MetamorphicCommand
{
    private const string Usage = """
        Runs one seeded sequence of client commands twice, undisturbed and with splits, moves, merges, restarts and a
        backup with restore, and compares the results.
        """;

    private static readonly SeedsCommand Command = new("metamorphic", Usage);
    private static readonly ToolCommand Line = Command.Line;
    private static readonly PlantOption Plant = new(Line);
    private static readonly Option<bool>
        TraceOption = Line.Flag("--trace", "Prints every step and disturbance"),
        UpdatesOption = Line.Flag("--updates", "Adds atomic updates, and a cluster upgrade"),
        IndexesOption = Line.Flag("--indexes", "Adds secondary indexes to every seed instead of every fourth");

    /// <summary>The other tests of this command. Each runs one seed, and returns its summary or throws.</summary>
    private static readonly Dictionary<string, Func<ulong, Task<string>>> Subcommands = new()
    {
        ["contention"] = ContentionRun.RunAsync,
        ["cut-off"] = CutOffRun.RunAsync,
        ["failover"] = FailoverRun.RunAsync,
        ["jobs"] = JobRun.RunAsync,
        ["lock-faults"] = LockFaultsRun.RunAsync,
        ["lock-scope"] = LockScopeRun.RunAsync,
        ["meta-loss"] = MetaLossRun.RunAsync,
    };

    public static Task<int> RunAsync(string[] words)
    {
        SimulatedAmbient.Reserve();

        return words switch
        {
            [var name, .. var options] when Subcommands.TryGetValue(name, out var run) =>
                SeedsCommand.RunAsync(name, options, run),
            ["--batch"] => Batch.RunAsync("tools/simulate metamorphic", RunAsync),
            _ => Command.RunAsync(words, parsed => RunSeedsAsync(parsed, Console.Out)),
        };
    }

    /// <exception cref="UsageException">The options are invalid.</exception>
    public static SeedRunner RunnerOf(string[] words)
    {
        if (words is [var name] && Subcommands.TryGetValue(name, out var run))
            return new SeedRunner(seed => SeedsCommand.FailureOfAsync(() => run(seed)));

        var (scenario, _) = ScenarioOf(Line.ParseOrThrow(words));
        return new SeedRunner(seed => Comparison.RunAsync(seed, scenario, new Coverage(), trace: null));
    }

    /// <summary>Returns the scenario, or null if each seed selects its own, and the argument that repeats it.</summary>
    private static (Scenario? Scenario, string Argument) ScenarioOf(ParseResult parsed) =>
        parsed.GetValue(UpdatesOption) ? (Scenario.Updates, " --updates")
            : parsed.GetValue(IndexesOption) ? (Scenario.Indexes, " --indexes") : (null, "");

    private static Task<bool> RunSeedsAsync(ParseResult parsed, TextWriter output)
    {
        var plant = Plant.Activate(parsed);
        var (scenario, option) = ScenarioOf(parsed);
        var trace = parsed.GetValue(TraceOption) ? output : null;
        var coverage = new Coverage();
        return SeedsCommand.RunSeedsAsync(Command.SeedsOf(parsed),
            seed => $"metamorphic --seed {seed} --trace{option}{plant}",
            seed => Comparison.RunAsync(seed, scenario, coverage, trace), _ => coverage.WriteTo(output));
    }
}
