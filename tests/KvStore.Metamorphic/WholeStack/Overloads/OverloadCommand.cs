using System.CommandLine;
using KvStore.Simulation.Planting;

namespace KvStore.Metamorphic.WholeStack.Overloads;

/// <summary>The command line of <c>tools/simulate stack overload</c>.</summary>
internal static class OverloadCommand
{
    private const string Name = "stack overload";

    private static readonly SeedsCommand Command = new("overload",
        "Offers a simulated cluster many times its capacity, beside a modest client that holds a lease.",
        first: 0, runs: 3);

    private static readonly PlantOption Plant = new(Command.Line);

    private static readonly Option<bool>
        TraceOption = Command.Line.Flag("--trace", "Prints every failed call and log message");

    public static Task<int> RunAsync(string[] words) => Command.RunAsync(words, RunSeedsAsync);

    /// <exception cref="Tools.UsageException">The options are invalid.</exception>
    public static SeedRunner RunnerOf(string[] words)
    {
        Command.Line.ParseOrThrow(words);
        return new SeedRunner(seed => new OverloadRun(seed).RunAsync()) { FirstSeed = 0 };
    }

    private static Task<bool> RunSeedsAsync(ParseResult parsed)
    {
        var plant = Plant.Activate(parsed);
        return SeedsCommand.RunSeedsAsync(Command.SeedsOf(parsed), seed => $"{Name} --seed {seed} --trace{plant}",
            RunSeedAsync, cpu => Console.WriteLine($"{cpu.TotalSeconds:F1} s of CPU time"));

        async Task<string?> RunSeedAsync(ulong seed)
        {
            var run = new OverloadRun(seed, parsed.GetValue(TraceOption) ? Console.Out : null);
            var violation = await run.RunAsync();
            Console.WriteLine($"seed {seed}: {run}");
            return violation;
        }
    }
}
