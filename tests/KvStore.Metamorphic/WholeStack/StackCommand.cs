using System.CommandLine;
using KvStore.Metamorphic.Stack;
using KvStore.Metamorphic.WholeStack.Procedures;
using KvStore.Simulation.Faults;
using KvStore.Simulation.Planting;

namespace KvStore.Metamorphic.WholeStack;

/// <summary>The command line of <c>tools/simulate stack</c>.</summary>
internal static class StackCommand
{
    /// <summary>
    /// The gate's seeds are 0 to this number minus one. They run by default, and only they may find planted bugs.
    /// </summary>
    private const ulong GateSeeds = 60;

    private static readonly SeedsCommand Command = new("stack",
        "Runs the .NET SDK, the request pipeline, kvctl, backups and a standby on simulated clusters under faults.",
        first: 0, GateSeeds);
    private static readonly Option<string?>
        ProcedureOption = Command.Line.Choice<string?>("--procedure", null, [.. ProcedureList.Names],
            "Skips the seeds of other procedures"),
        LastingOption = Command.Line.Choice<string?>("--lasting", null, [.. FaultList.Nameable.Select(f => f.Name)],
            "Replaces the lasting fault that the seed would choose"),
        WorkloadOption = Command.Line.Text("--workload", "Skips the seeds without this workload, such as Indexes"),
        PlantOption = Command.Line.Text("--plant", "Enables a planted bug"),
        PlantsOption = Command.Line.Text("--plants", "Requires that the gate's seeds find these planted bugs, or all");
    private static readonly Option<bool>
        RepinOption = Command.Line.Flag("--repin", $"With --plants, rewrites {StackPlants.PinsFile}"),
        CountOption = Command.Line.Flag("--count", "With --plants, lists all seeds that find each bug"),
        TraceOption = Command.Line.Flag("--trace", "Prints every call, fault and log message");

    public static Task<int> RunAsync(string[] words) => Command.RunAsync(words, parsed =>
    {
        var procedure = parsed.GetValue(ProcedureOption);
        var seeds =
            Command.SeedsOf(parsed).Where(seed => procedure is null || ProcedureList.Of(seed).Name == procedure);
        if (parsed.GetValue(WorkloadOption) is { } workload)
            seeds = seeds.Where(seed => new StackRun(seed, trace: null).Runs(workload));
        if (parsed.GetValue(PlantsOption) is not { } names) return RunSeedsAsync(parsed, seeds);
        var bugs = names == "all" ? Plants.All.Where(bug => bug.IsInStack) : PlantCommand.Parse(names);
        return new StackPlants([.. bugs], [.. seeds.TakeWhile(seed => seed < GateSeeds)])
        {
            Counts = parsed.GetValue(CountOption), Repins = parsed.GetValue(RepinOption),
        }.FindAsync();
    });

    private static Task<bool> RunSeedsAsync(ParseResult parsed, IEnumerable<ulong> seeds)
    {
        var (plant, simulated) = (parsed.GetValue(PlantOption), TimeSpan.Zero);
        var lasting = parsed.GetValue(LastingOption);
        if (plant is not null) StackPlants.Activate(PlantCommand.Parse(plant));
        return SeedsCommand.RunSeedsAsync(seeds,
            seed => $"stack --seed {seed} --trace{(plant is null ? "" : $" --plant {plant}")}"
                + (lasting is null ? "" : $" --lasting {lasting}"), async seed =>
            {
                var run = new StackRun(seed, parsed.GetValue(TraceOption) ? Console.Out : null, lasting);
                var violation = await run.RunAsync();
                simulated += run.Simulated;
                Console.WriteLine($"seed {seed}: {run}");
                return violation;
            }, cpu =>
            {
                foreach (var (name, times) in SimulatedAmbient.Reached)
                    Console.WriteLine($"reached {times} times: {name}");
                Console.WriteLine(
                    $"{cpu.TotalSeconds:F1} s of CPU time, at {simulated / cpu:F0} simulated seconds per CPU second");
            });
    }
}
