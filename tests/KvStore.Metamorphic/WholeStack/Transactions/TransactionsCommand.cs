using System.CommandLine;

namespace KvStore.Metamorphic.WholeStack.Transactions;

/// <summary>The command line of <c>tools/simulate stack transactions</c>.</summary>
internal static class TransactionsCommand
{
    private const string Name = "stack transactions";

    /// <summary>The gate's seeds are 0 to this number minus one. Only they may find planted bugs.</summary>
    private const ulong GateSeeds = 42;

    /// <summary>Some combinations are rare in the gate, so any change of the code can lose them.</summary>
    private const int FurtherSeedsMax = 150;

    private static readonly SeedsCommand Command = new("transactions",
        "Runs generated transactions on simulated clusters, and checks them for strict serializability.",
        first: 0, GateSeeds);

    private static readonly PlantOptions Planted = new(Command, Name, foundBy: "transactions", GateSeeds);

    private static readonly Option<bool>
        CoverageOption = Command.Line.Flag("--coverage",
            "Adds seeds until every kind of read has committed and conflicted on every commit path, or fails"),
        TraceOption = Command.Line.Flag("--trace", "Prints every fault, log message and call");

    public static Task<int> RunAsync(string[] words) => Command.RunAsync(words, parsed =>
    {
        var seeds = Command.SeedsOf(parsed);
        var search = Planted.SearchOf(parsed, seeds, seed => new TransactionsRun(seed, coverage: new()).RunAsync());
        return search is null ? RunSeedsAsync(parsed) : search.FindAsync();
    });

    private static async Task<bool> RunSeedsAsync(ParseResult parsed)
    {
        var coverage = new CommitCoverage();
        var plant = Planted.Activate(parsed);
        var hasPassed = await SeedsCommand.RunSeedsAsync(
            Seeds(), seed => $"{Name} --seed {seed} --trace{plant}", RunSeedAsync, Summarize);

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
            var run = new TransactionsRun(seed, coverage, parsed.GetValue(TraceOption) ? Console.Out : null);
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
