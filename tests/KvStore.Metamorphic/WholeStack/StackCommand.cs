using System.CommandLine;
using KvStore.Metamorphic.Stack;
using KvStore.Metamorphic.WholeStack.Procedures;
using KvStore.Metamorphic.WholeStack.Workloads;
using KvStore.Metamorphic.WholeStack.World;
using KvStore.Simulation.Faults;
using KvStore.Simulation.Planting;
using KvStore.Tools;

namespace KvStore.Metamorphic.WholeStack;

/// <summary>The command line of <c>tools/simulate stack</c>.</summary>
internal static class StackCommand
{
    private static readonly SeedsCommand Command = new("stack",
        "Runs the .NET SDK, the request pipeline, kvctl, backups and a standby on simulated clusters under faults.",
        first: 0, runs: 60);
    private static readonly Option<string?>
        ProcedureOption = Command.Line.Choice<string?>("--procedure", null, [.. ProcedureList.Names],
            "Skips the seeds of other procedures"),
        LastingOption = Command.Line.Choice<string?>("--lasting", null,
            [.. FaultList.Nameable.Select(f => f.Name), QuorumLoss.FaultName, LockLeaderIsolation.FaultName],
            "Replaces the lasting fault that the seed would choose"),
        WorkloadOption = Command.Line.Text("--workload", "Skips the seeds without this workload, such as Indexes"),
        OnlyOption = Command.Line.Text("--only",
            "Runs only these workloads, such as Watches,RangeMoves, and no procedure unless --procedure names one");

    private static readonly PlantOption Plant = new(Command.Line);

    private static readonly Option<bool>
        TraceOption = Command.Line.Flag("--trace", "Prints every call, fault and log message");

    public static Task<int> RunAsync(string[] words) => Command.RunAsync(words, RunSeedsAsync);

    /// <exception cref="UsageException">The options are invalid.</exception>
    public static SeedRunner RunnerOf(string[] words)
    {
        var parsed = Command.Line.ParseOrThrow(words);
        var options = OptionsOf(parsed);
        return new SeedRunner(seed => new StackRun(seed, trace: null, options).RunAsync())
        {
            FirstSeed = 0,
            Selects = SelectionOf(parsed),
        };
    }

    private static StackOptions OptionsOf(ParseResult parsed) => new()
    {
        LastingFault = parsed.GetValue(LastingOption),
        Workloads = parsed.GetValue(OnlyOption)?.Split(',').Select(WorkloadNamed).ToList(),
        HasProcedure = parsed.GetValue(OnlyOption) is null || parsed.GetValue(ProcedureOption) is not null,
    };

    /// <summary>Returns whether the options select a seed.</summary>
    private static Func<ulong, bool> SelectionOf(ParseResult parsed)
    {
        var procedure = parsed.GetValue(ProcedureOption);
        var workload = parsed.GetValue(WorkloadOption) is { } name ? WorkloadNamed(name).Name : null;
        if (workload is not null && parsed.GetValue(OnlyOption) is not null)
            throw new UsageException("--workload: does not go with --only, which gives all seeds the same workloads");

        return seed => (procedure is null || ProcedureList.Of(seed).Name == procedure)
            && (workload is null || new StackRun(seed, trace: null, new StackOptions()).Runs(workload));
    }

    private static Type WorkloadNamed(string name)
    {
        var known = typeof(Workload).Assembly.GetTypes()
            .Where(type => type.IsSubclassOf(typeof(Workload)) && !type.IsAbstract).ToList();
        return known.Find(type => type.Name == name) ?? throw new UsageException(
            $"'{name}' is not a workload. Expected one of {string.Join(", ", known.Select(type => type.Name))}");
    }

    private static Task<bool> RunSeedsAsync(ParseResult parsed)
    {
        var plant = Plant.Activate(parsed);
        var options = OptionsOf(parsed);
        var repeated = string.Concat(
            from option in (Option<string?>[])[ProcedureOption, LastingOption, OnlyOption]
            where parsed.GetValue(option) is not null
            select $" {option.Name} {parsed.GetValue(option)}");
        var simulated = TimeSpan.Zero;

        return SeedsCommand.RunSeedsAsync(Command.SeedsOf(parsed).Where(SelectionOf(parsed)),
            seed => $"stack --seed {seed} --trace{plant}{repeated}", async seed =>
            {
                var run = new StackRun(seed, parsed.GetValue(TraceOption) ? Console.Out : null, options);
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
