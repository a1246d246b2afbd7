using KvStore.Metamorphic.Stack;
using KvStore.Metamorphic.WholeStack;
using KvStore.Metamorphic.WholeStack.ChangeFeeds;
using KvStore.Metamorphic.WholeStack.Overloads;
using KvStore.Metamorphic.WholeStack.Transactions;
using KvStore.Simulation.CommandLine;
using KvStore.Simulation.DiskFaults;
using KvStore.Simulation.Planting;
using KvStore.Tools;

namespace KvStore.Metamorphic.Planting;

/// <summary>The command line of <c>tools/simulate plants</c>. This program can run all simulators.</summary>
internal static class PlantsCommand
{
    private const int Passed = 0, Failed = 1, UsageError = 64;
    private const string Common = "common", Rare = "rare";
    private const int CommonSeedsMax = 50, RareSeedsMax = 300;

    private const string Usage = """
        usage: tools/simulate plants [common | rare | NAME]...
        Requires that the simulators find the common planted bugs (the default), the rare ones, or the named ones.
        Exit codes: 0 all were found, 1 a bug was missed or a seed fails without a bug, 64 usage error.
        """;

    private static readonly string[] SeedOptions = ["--seed", "--from", "--runs", "--minutes", "--hours", "--without"];

    public static async Task<int> RunAsync(string[] words)
    {
        if (words.Contains("--help"))
        {
            Console.WriteLine(Usage);
            return Passed;
        }

        try
        {
            if (Plants.All.Count == 0)
                throw new UsageException("This build has no planted bugs. tools/simulate plants builds one that has.");

            var bugs = words.DefaultIfEmpty(Common).SelectMany(BugsOf).Distinct();
            return await FindAsync([.. bugs.Select(bug => (bug, RunnerOf(bug.Options)))]) ? Passed : Failed;
        }
        catch (UsageException wrong)
        {
            Console.Error.WriteLine(wrong.Message);
            return UsageError;
        }
    }

    /// <summary>Returns the simulator that a bug's options select.</summary>
    /// <exception cref="UsageException">The options are invalid, or depend on particular seeds.</exception>
    public static SeedRunner RunnerOf(string options)
    {
        var words = options.Split(' ');
        if (words.Intersect(SeedOptions).FirstOrDefault() is { } option)
            throw new UsageException($"{options}: a planted bug cannot have {option}, because the search picks seeds");

        return words switch
        {
            ["disks", .. var rest] => DisksCommand.RunnerOf(rest),
            ["metamorphic", .. var rest] => MetamorphicCommand.RunnerOf(rest),
            ["stack", "change-feed", .. var rest] => ChangeFeedCommand.RunnerOf(rest),
            ["stack", "overload", .. var rest] => OverloadCommand.RunnerOf(rest),
            ["stack", "transactions", .. var rest] => TransactionsCommand.RunnerOf(rest),
            ["stack", .. var rest] => StackCommand.RunnerOf(rest),
            _ => SimulateCommand.RunnerOf(words),
        };
    }

    private static IEnumerable<PlantedBug> BugsOf(string word)
    {
        if (word is Common or Rare) return Plants.All.Where(bug => bug.Tier == word);

        var named = PlantOption.Parse(word);
        return named.FirstOrDefault(bug => bug.Tier is not (Common or Rare)) is { } other
            ? throw new UsageException($"{other.Name}: only real processes find this bug. See jepsen/suite.txt.")
            : named;
    }

    private static async Task<bool> FindAsync(List<(PlantedBug Bug, SeedRunner Runner)> searches)
    {
        SimulatedAmbient.Reserve();
        var search = new BugSearch(PlantedRun.RunAsync, Console.Out);

        List<string> missed = [];
        foreach (var (bug, runner) in searches)
        {
            var seedsMax = bug.Tier == Common ? CommonSeedsMax : RareSeedsMax;
            if (!await search.FindAsync(bug, runner, seedsMax)) missed.Add(bug.Name);
        }

        if (missed.Count > 0) Console.WriteLine($"FAILED to find: {string.Join(' ', missed)}");
        if (search.HasFailedWithoutBug) Console.WriteLine("FAILED: a seed above fails without a bug.");
        Console.WriteLine($"= {searches.Count - missed.Count} of {searches.Count} planted bugs found in "
            + $"{Environment.CpuUsage.TotalTime.TotalSeconds:F0} s of CPU time");
        return missed.Count == 0 && !search.HasFailedWithoutBug;
    }
}
