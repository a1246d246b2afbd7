using System.CommandLine;
using KvStore.Simulation.Planting;
using KvStore.Tools;

namespace KvStore.Metamorphic;

/// <summary>The options that select seeds, and the loop that runs them, for all commands of this program.</summary>
internal sealed class SeedsCommand
{
    private const int Passed = 0, Failed = 1, UsageError = 64;

    private readonly Option<ulong> _runs, _from;
    private readonly Option<ulong?> _seed;
    private readonly Option<double?> _minutes;

    /// <param name="first">The first seed if no option selects another.</param>
    /// <param name="runs">The number of seeds if no option selects another.</param>
    public SeedsCommand(string name, string? description = null, ulong first = 1, ulong runs = 10)
    {
        Line = new ToolCommand(name, description);
        _runs = Line.Number<ulong>("--runs", runs, 1, uint.MaxValue, "The number of seeds");
        _from = Line.Number<ulong>("--from", first, 0, uint.MaxValue, "The first seed");
        _seed = Line.OptionalNumber<ulong>("--seed", 0, uint.MaxValue, "Runs only this seed");
        _minutes = Line.OptionalNumber("--minutes", 0.01, 100_000, "Runs seeds for this CPU time instead of --runs");
    }

    public ToolCommand Line { get; }

    /// <summary>Runs <c>tools/simulate metamorphic NAME</c>.</summary>
    /// <param name="run">Runs one seed, and returns its summary.</param>
    public static Task<int> RunAsync(string name, string[] words, Func<ulong, Task<string>> run)
    {
        var command = new SeedsCommand(name);
        var plantOption = new PlantOption(command.Line);
        return command.RunAsync(words, parsed =>
        {
            var plant = plantOption.Activate(parsed);
            return RunSeedsAsync(
                command.SeedsOf(parsed), seed => $"metamorphic {name} --seed {seed}{plant}", RunSeedAsync);
        });

        Task<string?> RunSeedAsync(ulong seed) =>
            FailureOfAsync(async () => Console.WriteLine($"seed {seed}, {await run(seed)}"));
    }

    /// <summary>Runs a test that throws if it fails, and returns its failure or null.</summary>
    public static async Task<string?> FailureOfAsync(Func<Task> test)
    {
        try
        {
            await test();
            return null;
        }
        catch (Exception e)
        {
            return e is ViolationException ? e.Message : e.ToString();
        }
    }

    /// <summary>Runs all seeds, also after a failure, and returns whether they have passed.</summary>
    /// <param name="arguments">Returns the arguments of <c>tools/simulate</c> that repeat a seed.</param>
    /// <param name="run">Runs one seed, and returns its failure or null.</param>
    /// <param name="summarize">Receives the CPU time, and prints what precedes the last line.</param>
    public static async Task<bool> RunSeedsAsync(IEnumerable<ulong> seeds, Func<ulong, string> arguments,
        Func<ulong, Task<string?>> run, Action<TimeSpan>? summarize = null)
    {
        var (runs, passed) = (0, 0);
        foreach (var seed in seeds)
        {
            runs++;
            if (await run(seed) is not { } failure) passed++;
            else Console.WriteLine($"FAILED seed {seed}: {failure}\n  repeat with: tools/simulate {arguments(seed)}");
        }
        summarize?.Invoke(Environment.CpuUsage.TotalTime);
        Console.WriteLine($"{passed} of {runs} seeds passed");
        return runs > 0 && passed == runs;
    }

    /// <summary>Parses the command line, and returns the exit code.</summary>
    /// <param name="main">Returns whether the checks have passed.</param>
    public async Task<int> RunAsync(string[] words, Func<ParseResult, Task<bool>> main)
    {
        try
        {
            var parsed = Line.ParseOrThrow([.. words.Where(word => word != "--help")]);
            if (!words.Contains("--help")) return await main(parsed) ? Passed : Failed;
            Line.WriteHelp(Console.Out);
            return Passed;
        }
        catch (UsageException e)
        {
            Console.Error.WriteLine(e.Message);
            return UsageError;
        }
    }

    public IEnumerable<ulong> SeedsOf(ParseResult parsed)
    {
        var (only, minutes) = (parsed.GetValue(_seed), parsed.GetValue(_minutes));
        var first = only ?? parsed.GetValue(_from);
        for (var seed = first; IsWanted(seed); seed++) yield return seed;

        bool IsWanted(ulong seed) => only is not null ? seed == only
            : minutes is not null ? Environment.CpuUsage.TotalTime.TotalMinutes < minutes
            : seed < first + parsed.GetValue(_runs);
    }
}
