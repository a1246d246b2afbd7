using System.CommandLine;
using KvStore.Metamorphic.Stack;
using KvStore.Metamorphic.WholeStack.Procedures;
using KvStore.Metamorphic.WholeStack.World;
using KvStore.Simulation.Faults;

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
        LastingOption = Command.Line.Choice<string?>("--lasting", null,
            [.. FaultList.Nameable.Select(f => f.Name), QuorumLoss.FaultName, LockLeaderIsolation.FaultName],
            "Replaces the lasting fault that the seed would choose"),
        WorkloadOption = Command.Line.Text("--workload", "Skips the seeds without this workload, such as Indexes");

    private static readonly PlantOptions Planted = new(Command, "stack", foundBy: "stack", GateSeeds);

    private static readonly Option<bool>
        TraceOption = Command.Line.Flag("--trace", "Prints every call, fault and log message");

    public static Task<int> RunAsync(string[] words) => Command.RunAsync(words, parsed =>
    {
        var procedure = parsed.GetValue(ProcedureOption);
        var seeds =
            Command.SeedsOf(parsed).Where(seed => procedure is null || ProcedureList.Of(seed).Name == procedure);
        if (parsed.GetValue(WorkloadOption) is { } workload)
            seeds = seeds.Where(seed => new StackRun(seed, trace: null).Runs(workload));

        var search = Planted.SearchOf(parsed, seeds, seed => new StackRun(seed, trace: null).RunAsync());
        return search is null ? RunSeedsAsync(parsed, seeds) : search.FindAsync();
    });

    private static Task<bool> RunSeedsAsync(ParseResult parsed, IEnumerable<ulong> seeds)
    {
        var plant = Planted.Activate(parsed);
        var simulated = TimeSpan.Zero;
        var lasting = parsed.GetValue(LastingOption);

        return SeedsCommand.RunSeedsAsync(seeds,
            seed => $"stack --seed {seed} --trace{plant}"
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
