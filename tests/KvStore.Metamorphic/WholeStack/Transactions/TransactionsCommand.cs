using System.CommandLine;
using KvStore.Simulation.Planting;
using KvStore.Tools;

namespace KvStore.Metamorphic.WholeStack.Transactions;

/// <summary>The command line of <c>tools/simulate stack transactions</c>.</summary>
internal static class TransactionsCommand
{
    private const string Name = "stack transactions";

    /// <summary>Some combinations are rare, so the requested seeds may lack them.</summary>
    private const int FurtherSeedsMax = 150;

    private static readonly SeedsCommand Command = new("transactions",
        "Runs generated transactions on simulated clusters, and checks them for strict serializability.",
        first: 0, runs: 42);

    private static readonly PlantOption Plant = new(Command.Line);

    private static readonly Option<TransactionFaults?> FaultsOption = Command.Line.Choice<TransactionFaults?>(
        "--faults", null, [.. Enum.GetValues<TransactionFaults>()], "Skips the seeds with other faults");

    private static readonly Option<bool>
        CoverageOption = Command.Line.Flag("--coverage",
            "Adds seeds until every kind of read has committed and conflicted on every commit path, or fails"),
        OneGroupOption = Command.Line.Flag("--one-group", "Skips the seeds that spread the data over several groups"),
        AcrossGroupsOption = Command.Line.Flag("--across-groups", "Skips the seeds that keep the data in one group"),
        RacesOption = Command.Line.Flag("--races", "Skips the seeds whose callers do more than race for seats"),
        TraceOption = Command.Line.Flag("--trace", "Prints every fault, log message and call");

    public static Task<int> RunAsync(string[] words) => Command.RunAsync(words, RunSeedsAsync);

    /// <exception cref="UsageException">The options are invalid.</exception>
    public static SeedRunner RunnerOf(string[] words)
    {
        var parsed = Command.Line.ParseOrThrow(words);
        return new SeedRunner(seed => new TransactionsRun(seed, coverage: new(), trace: null).RunAsync())
        {
            FirstSeed = 0,
            Selects = SelectionOf(parsed),
        };
    }

    /// <summary>Returns whether the options select a seed.</summary>
    private static Func<ulong, bool> SelectionOf(ParseResult parsed)
    {
        return Enumerable.Range(0, TransactionsSetup.Period).Any(seed => Selects((ulong)seed))
            ? Selects : throw new UsageException("The options contradict each other, so they select no seed.");

        bool Selects(ulong seed) => new TransactionsSetup(seed) is var setup
            && (parsed.GetValue(FaultsOption) is not { } faults || setup.Faults == faults)
            && !parsed.GetValue(setup.Groups == 1 ? AcrossGroupsOption : OneGroupOption)
            && (setup.OnlyRaces || !parsed.GetValue(RacesOption));
    }

    private static async Task<bool> RunSeedsAsync(ParseResult parsed)
    {
        var coverage = new CommitCoverage();
        var plant = Plant.Activate(parsed);
        var hasPassed = await SeedsCommand.RunSeedsAsync(
            Seeds().Where(SelectionOf(parsed)), seed => $"{Name} --seed {seed} --trace{plant}", RunSeedAsync,
            Summarize);

        if (!LacksCoverage()) return hasPassed;
        Console.WriteLine("FAILED: the table has a 0. Extend the generator, so that it reaches that combination.");
        return false;

        bool LacksCoverage() => parsed.GetValue(CoverageOption) && !coverage.IsComplete;

        IEnumerable<ulong> Seeds()
        {
            ulong last = 0;
            foreach (var seed in Command.SeedsOf(parsed)) yield return last = seed;
            for (var added = 0; added < FurtherSeedsMax && LacksCoverage(); added++) yield return ++last;
        }

        async Task<string?> RunSeedAsync(ulong seed)
        {
            var trace = parsed.GetValue(TraceOption) ? Console.Out : null;
            var run = new TransactionsRun(seed, coverage, trace);
            var violation = await run.RunAsync();
            Console.WriteLine($"seed {seed}: {run}");
            return violation;
        }

        void Summarize(TimeSpan cpu)
        {
            coverage.Print(Console.Out);
            Console.WriteLine($"{cpu.TotalSeconds:F1} s of CPU time");
        }
    }
}
